package main

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
)

// A workload is one operation.
type workload struct {
	detail string // follows the name in the table
	table  string // receives new rows, if it is set
	rows   int    // that an operation adds to the table
	do     func(*sql.DB, *rand.Rand) error

	onPostgres func(*sql.DB, *rand.Rand) error       // replaces do on PostgreSQL, if it is set
	overHTTP   func(*libSQLClient, *rand.Rand) error // replaces do on rsqld, if it is set
}

var workloads = map[string]workload{
	"insert": {table: "note", rows: 1, do: insert},
	"read":   {detail: " by key", do: read},
	"ycsb_a": {do: ycsbA},
	"ycsb_e": {table: "usertable", do: ycsbE},
	"large": {detail: " value of 1 MB", do: func(db *sql.DB, r *rand.Rand) error {
		var value []byte
		err := db.QueryRow("SELECT content FROM document WHERE id = $1", r.IntN(documents)).Scan(&value)
		if err == nil && len(value) != documentBytes {
			return fmt.Errorf("a document has %d bytes", len(value))
		}
		return err
	}},
	// join reads a row with its two parents.
	"join": {detail: " of three tables", do: func(db *sql.DB, r *rand.Rand) error {
		return expectRows(db, 1, `SELECT s.day, s.total, a.balance, t.balance FROM sale s
			JOIN account a ON a.id = s.account JOIN teller t ON t.id = s.teller WHERE s.id = $1`, 1+r.IntN(sales))
	}},
	// sorted reads the newest children of a row. As in the statements of ORMs, the limit is a parameter too.
	"sorted": {detail: " page of 20 rows", do: func(db *sql.DB, r *rand.Rand) error {
		return expectRows(db, 20, "SELECT id, day, total FROM sale WHERE account = $1 ORDER BY day DESC LIMIT $2",
			1+r.IntN(buyers), 20)
	}},
	// report aggregates a tenth of the accounts.
	"report": {detail: " over 20,000 rows", do: func(db *sql.DB, r *rand.Rand) error {
		from := r.IntN(accounts - accounts/10)
		_, err := number(db, "SELECT count(*) + max(balance) + min(length(filler)) FROM account WHERE id > $1 AND id <= $2", from, from+accounts/10)
		return err
	}},
	"distinct": {detail: " of 200,000 random keys", do: countVisitors},
	"in":       {detail: " a subquery of 100,000 rows", do: countInSubquery},
	"group":    {detail: " of 200,000 rows", do: groupByPage},
	"offset":   {detail: " of 150,000 sorted rows", do: readDeepPage},
	"json":     {detail: " field of 20,000 documents", do: filterByField},
	"search": {
		detail: " in 20,000 texts",
		do:     search("SELECT rowid AS id FROM article WHERE article MATCH $1 ORDER BY rank"),
		onPostgres: search(`SELECT id FROM article, to_tsquery('simple', $1) q WHERE words @@ q
			ORDER BY ts_rank(words, q) DESC`),
	},
	"http": {
		detail:   " read by key",
		overHTTP: func(c *libSQLClient, r *rand.Rand) error { return readVisitor(r, c.text) },
		onPostgres: func(db *sql.DB, r *rand.Rand) error {
			return readVisitor(r, func(query string, id int) (text string, err error) {
				err = db.QueryRow(query, id).Scan(&text)
				return text, err
			})
		},
	},
	// bulk stores 100 rows with one statement, as an ORM does with a slice.
	"bulk": {detail: " of 100 rows", table: "note", rows: 100, do: func(db *sql.DB, r *rand.Rand) error {
		args := make([]any, 0, 200)
		for range 100 {
			args = append(args, r.IntN(accounts), "a short note")
		}
		_, err := db.Exec(bulkInsert, args...)
		return err
	}},
	// create is what an ORM sends to store one object.
	"create": {table: "note", rows: 1, do: transaction(func(tx *sql.Tx, r *rand.Rand) error {
		var id int64
		return tx.QueryRow("INSERT INTO note(owner, body) VALUES ($1, $2) RETURNING id", r.IntN(accounts), "a short note").Scan(&id)
	})},
	// tpcb has the statements of the default script of pgbench.
	"tpcb": {table: "history", rows: 1, do: transaction(func(tx *sql.Tx, r *rand.Rand) error {
		account, teller, branch, delta := 1+r.IntN(accounts), 1+r.IntN(tellers), 1+r.IntN(branches), r.IntN(10001)-5000
		var balance int64
		if _, err := tx.Exec("UPDATE account SET balance = balance + $1 WHERE id = $2", delta, account); err != nil {
			return err
		}
		if err := tx.QueryRow("SELECT balance FROM account WHERE id = $1", account).Scan(&balance); err != nil {
			return err
		}
		if _, err := tx.Exec("UPDATE teller SET balance = balance + $1 WHERE id = $2", delta, teller); err != nil {
			return err
		}
		if _, err := tx.Exec("UPDATE branch SET balance = balance + $1 WHERE id = $2", delta, branch); err != nil {
			return err
		}
		_, err := tx.Exec("INSERT INTO history VALUES ($1, $2, $3, $4, CURRENT_TIMESTAMP)", teller, branch, account, delta)
		return err
	})},
}

// blended counts the acknowledged inserts of ycsb_e, which do not follow from the number of its operations.
var blended atomic.Int64

func insert(db *sql.DB, r *rand.Rand) error {
	_, err := db.Exec("INSERT INTO note(owner, body) VALUES ($1, $2)", r.IntN(accounts), "a short note")
	return err
}

func read(db *sql.DB, r *rand.Rand) error {
	_, err := number(db, "SELECT balance FROM account WHERE id = $1", 1+r.IntN(accounts))
	return err
}

func expectRows(db *sql.DB, want int, query string, args ...any) error {
	records, err := collect(db.Query(query, args...))
	if err == nil && len(records) != want {
		return fmt.Errorf("%d rows instead of %d for %v: %s", len(records), want, args, query)
	}
	return err
}

var bulkInsert = func() string {
	rows := make([]string, 100)
	for i := range rows {
		rows[i] = fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2)
	}
	return "INSERT INTO note(owner, body) VALUES " + strings.Join(rows, ", ")
}()

func transaction(body func(*sql.Tx, *rand.Rand) error) func(*sql.DB, *rand.Rand) error {
	return func(db *sql.DB, r *rand.Rand) error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := body(tx, r); err != nil {
			return err
		}
		return tx.Commit()
	}
}

func number(db *sql.DB, query string, args ...any) (n int64, err error) {
	err = db.QueryRow(query, args...).Scan(&n)
	return n, err
}

// count returns the rows of the workload's table.
func (w workload) count(db *sql.DB) (int64, error) {
	if w.table == "" {
		return 0, nil
	}
	return number(db, "SELECT count(*) FROM "+w.table)
}

// checkRows returns an error unless the workload's table has grown by the rows of the acknowledged operations.
func (w workload) checkRows(db *sql.DB, before int64, operations int) error {
	after, err := w.count(db)
	if want := int64(operations*w.rows) + blended.Load(); err == nil && after-before != want {
		return fmt.Errorf("%d rows were acknowledged, but %s has %d new ones", want, w.table, after-before)
	}
	return err
}
