package txn_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// executed is a statement with its outcome.
type executed struct {
	sql, rows string
	changed   int64
	// code is SQLite's result code.
	code int
}

// history contains the statements of a transaction.
type history []executed

// observation is a history that some state must explain: the one after first commits, after last, or one between.
type observation struct {
	history     history
	first, last int
}

// outcome returns what the client has received, for the trace.
func (e executed) outcome(r txn.StepResult, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case e.rows != "":
		return e.rows
	case r.Columns != nil:
		return "no rows"
	case r.MovedSavepoint:
		return "ok"
	}
	return fmt.Sprint("changed ", e.changed)
}

// serial is plain SQLite, which executes one transaction after the other.
type serial struct {
	*database
	conn *sqlite.Conn
}

func newSerial(d *database, schema string) serial {
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	d.check(err)
	d.t.Cleanup(func() { d.check(conn.Close()) })
	d.check(conn.Exec("pragma foreign_keys = on;" + schema))
	return serial{d, conn}
}

// execute returns the outcome of a statement.
func (s serial) execute(sql string) executed {
	stmt, _, err := s.conn.Prepare(sql)
	if err != nil {
		return executed{sql: sql, code: model.SQLiteCode(err)}
	}
	defer stmt.Release()
	var packed []byte
	err = model.Drain(stmt, func() error {
		packed = model.AppendRow(packed, stmt, stmt.ColumnCount())
		return nil
	})
	if err != nil {
		return executed{sql: sql, code: model.SQLiteCode(err)}
	}
	e := executed{sql: sql, rows: s.format(packed, stmt.ColumnCount())}
	if sqltext.ParseHead(sql).ChangesRows() {
		e.changed = s.conn.Changes()
	}
	return e
}

// run executes a history in a transaction that ends with a statement. It describes the first outcome that differs, or
// returns "". A column with the name "generated" has a key or a time, and is not compared.
func (s serial) run(h history, end string) (difference string) {
	s.check(s.conn.Exec("begin"))
	for _, got := range h {
		want := s.execute(got.sql)
		if strings.Contains(got.sql, " as generated") {
			want.rows = got.rows
		}
		if got != want && difference == "" {
			difference = fmt.Sprintf("%+v, but plain SQLite has %+v in %v", got, want, h)
		}
	}
	s.check(s.conn.Exec(end))
	return difference
}

// compare executes the commits of a leader in their order, and returns the first result that this does not explain.
func (s serial) compare(commits []history, observations []observation) (failure string) {
	for i := 0; i <= len(commits); i++ {
		observations = slices.DeleteFunc(observations, func(o observation) bool {
			if i < o.first {
				return false
			}
			difference := s.run(o.history, "rollback")
			if difference != "" && i == o.last && failure == "" {
				failure = "no committed state explains " + difference
			}
			return difference == "" || i == o.last
		})
		if i == len(commits) {
			break
		}
		if difference := s.run(commits[i], "commit"); difference != "" && failure == "" {
			failure = "a commit has " + difference
		}
	}
	return failure
}
