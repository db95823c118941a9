// Command calls makes the same calls through mattn/go-sqlite3 and modernc.org/sqlite, and prints all that a program can see of
// their results as JSON. It knows nothing of rsqld. With the argument rates and a data source name it measures instead,
// and with open, a driver, a name and queries it prints their values.
// With the build tag glebarez it uses glebarez/go-sqlite.
package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"
)

func main() {
	if len(os.Args) == 3 && os.Args[1] == "rates" {
		printRates(os.Args[2])
		return
	}
	if len(os.Args) >= 4 && os.Args[1] == "open" {
		db, err := sql.Open(os.Args[2], os.Args[3])
		check(err)
		check(db.Ping())
		db.SetMaxIdleConns(0) // each query opens a connection
		for _, query := range os.Args[4:] {
			var value any
			check(db.QueryRow(query).Scan(&value))
			fmt.Printf("%#v", value)
		}
		return
	}
	time.Local = time.FixedZone("HERE", 2*3600)
	all := make(map[string]string)
	for driver := range drivers {
		for _, group := range [][]scenario{values(), arguments, statements, transactions, keys(), options, ofDrivers} {
			for _, s := range group {
				if s.only == "" || s.only == driver {
					all[driver+": "+s.name] = s.play(driver)
				}
			}
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(all); err != nil {
		log.Fatal(err)
	}
}

// scenario is a sequence of calls on a database with the tables of schema.
type scenario struct {
	name string
	// keys follow the name of the file, and only names the one driver to which the scenario applies.
	keys, only string
	run        func(*program)
}

const schema = `DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS v;
	CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE NOT NULL, n INT CHECK(n >= 0));
	CREATE TABLE child(parent REFERENCES t ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);
	INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2); INSERT INTO child VALUES (1)`

func (s scenario) play(driver string) string {
	file := "file:" + driver + ".db"
	setup, err := sql.Open(drivers[driver], file)
	if err == nil {
		_, err = setup.Exec(schema)
		err = errors.Join(err, setup.Close())
	}
	if err != nil {
		log.Fatalf("preparing %s for %s: %v", s.name, driver, err)
	}
	p := &program{driver: driver, file: file}
	p.use(drivers[driver], file+s.keys)
	s.run(p)
	p.note(p.db.Close())
	return p.seen.String()
}

// program records the results of its calls.
type program struct {
	driver, file string
	db           *sql.DB
	// on executes the statements. It is db or a transaction.
	on interface {
		Exec(string, ...any) (sql.Result, error)
		Query(string, ...any) (*sql.Rows, error)
	}
	seen strings.Builder
}

// use continues with another pool.
func (p *program) use(driver, dsn string) {
	if p.db != nil {
		p.note(p.db.Close())
	}
	db, err := sql.Open(driver, dsn)
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	p.db, p.on = db, db
}

func (p *program) print(values ...any) { fmt.Fprintln(&p.seen, values...) }

// note records an error with its type and its codes, and reports whether there is none.
func (p *program) note(err error) (ok bool) {
	if err != nil {
		p.print(describe(err), err)
	}
	return err == nil
}

func (p *program) exec(text string, args ...any) { p.result(p.on.Exec(text, args...)) }

func (p *program) result(result sql.Result, err error) {
	if p.note(err) {
		id, noID := result.LastInsertId()
		changed, noCount := result.RowsAffected()
		p.print("id", id, noID, "changed", changed, noCount)
	}
}

func (p *program) query(text string, args ...any) { p.rows(p.on.Query(text, args...)) }

func (p *program) rows(rows *sql.Rows, err error) {
	if !p.note(err) {
		return
	}
	defer func() { p.note(rows.Close()) }()
	columns, err := rows.ColumnTypes()
	p.note(err)
	row := make([]any, len(columns))
	for i, c := range columns {
		length, hasLength := c.Length()
		nullable, isKnown := c.Nullable()
		p.print("column", c.Name(), c.DatabaseTypeName(), c.ScanType(), length, hasLength, nullable, isKnown)
		row[i] = new(any)
	}
	for rows.Next() && p.note(rows.Scan(row...)) {
		for _, value := range row {
			fmt.Fprintf(&p.seen, "%T %#[1]v; ", *value.(*any))
			if t, is := (*value.(*any)).(time.Time); is {
				fmt.Fprint(&p.seen, t, "; ")
			}
		}
		p.print()
	}
	p.note(rows.Err())
}

// transact calls f within a transaction, which end ends.
func (p *program) transact(options *sql.TxOptions, end func(*sql.Tx) error, f func()) {
	tx, err := p.db.BeginTx(background, options)
	if !p.note(err) {
		return
	}
	p.on = tx
	f()
	p.on = p.db
	p.print("ended", p.note(end(tx)))
}
