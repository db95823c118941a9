//go:build verify

// Command user is what a user could have written against a release. The tests build this file with the driver of each release and
// of the checkout, so it uses only what all of them offer. Its arguments are a mode, a data source name and the argument of the mode.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

var (
	ctx    = context.Background()
	moment = time.Date(2026, 3, 4, 5, 6, 7, 890000000, time.UTC)
	values = []any{nil, int64(0), int64(math.MinInt64), int64(math.MaxInt64), 0.1, -1e308, 5e-324, math.Inf(1), "", "Zürich 東京",
		"a\x00b\xff", "a\r\nb", []byte{}, []byte{0, 1, 255}, strings.Repeat("long ", 3000)}
)

const schema = `
CREATE TABLE vals(id INTEGER PRIMARY KEY AUTOINCREMENT, v, dice DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE pairs(k TEXT, n INTEGER, v ANY, twice INTEGER AS (2 * n) STORED, PRIMARY KEY (k, n)) STRICT, WITHOUT ROWID;
CREATE TABLE child(parent REFERENCES vals ON DELETE CASCADE, note TEXT UNIQUE CHECK (note <> ''));
CREATE INDEX child_note ON child(lower(note)) WHERE parent > 1;
CREATE TABLE times(at DATETIME, yes BOOLEAN);
CREATE VIRTUAL TABLE texts USING fts5(body);
CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
CREATE TRIGGER indexed AFTER INSERT ON child BEGIN INSERT INTO texts VALUES ('note ' || new.note); END;
CREATE VIEW notes AS SELECT note, typeof(v) AS kind FROM child JOIN vals ON vals.id = parent;
CREATE TABLE load(id INTEGER PRIMARY KEY, t, b, r, dice DEFAULT (random()));
CREATE TABLE mirror(id INTEGER PRIMARY KEY);
CREATE TABLE counter(n);
INSERT INTO counter VALUES (0);
CREATE TRIGGER counted AFTER INSERT ON load BEGIN UPDATE counter SET n = n + 1; END;
CREATE TABLE last_change(n);
PRAGMA user_version = 42;
PRAGMA application_id = 7`

func main() {
	mode, target := os.Args[1], os.Args[2]
	if mode == "keys" { // the refusal of a key lists the known ones
		_, err := driver.ParseDSN(target + "&unknown=1")
		fmt.Println(err)
		return
	}
	db, err := sql.Open("rsqld", target)
	check("open", err)
	defer db.Close()
	switch mode {
	case "schema":
		exec(db, schema)
	case "fill":
		fill(db, os.Args[3])
	case "feed":
		feed(target, os.Args[3])
	case "load":
		load(db)
	case "client":
		exec(db, schema)
		fill(db, "client")
		client(db)
		typed(target)
		keys(target)
	case "class": // prints the class of the error of a statement
		_, err := db.Exec(os.Args[3])
		var failed *driver.Error
		equal(fmt.Sprint("an error of the driver: ", err), errors.As(err, &failed), true)
		fmt.Println(failed.Class)
	case "time": // finds the rows of fill by their time
		var missed int
		check("time", db.QueryRow("SELECT count(*) FROM times WHERE at IS NOT ?", moment).Scan(&missed))
		equal("rows that their own time does not find", missed, 0)
	default:
		check(mode, errors.New("unknown mode"))
	}
}

func check(what string, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%.60s: %v\n", strings.TrimSpace(what), err)
		os.Exit(1)
	}
}

func equal(what string, got, want any) {
	if !reflect.DeepEqual(got, want) {
		check(what, fmt.Errorf("got %.80s (%T), want %.80s (%T)", fmt.Sprint(got), got, fmt.Sprint(want), want))
	}
}

func exec(db interface {
	Exec(string, ...any) (sql.Result, error)
}, text string, args ...any) sql.Result {
	result, err := db.Exec(text, args...)
	check(text, err)
	return result
}

// fill writes every kind of log entry with SQL, and arguments of all types.
func fill(db *sql.DB, round string) {
	for i, v := range values {
		id, _ := exec(db, "INSERT INTO vals(v) VALUES (?)", v).LastInsertId()
		exec(db, "INSERT INTO pairs VALUES (:k, @n, $v); INSERT INTO child VALUES (:id, :k || @n)",
			sql.Named("k", round), sql.Named("n", i), sql.Named("v", v), sql.Named("id", id))
	}
	exec(db, "INSERT INTO times VALUES (?, ?)", moment, true)
	exec(db, "DELETE FROM vals WHERE id = (SELECT max(id) FROM vals)") // cascades, and leaves AUTOINCREMENT ahead
	check("transaction", driver.RunTx(ctx, db, nil, func(tx *sql.Tx) error {
		for _, text := range []string{"INSERT INTO boxes SELECT NULL, id, id + 0.5 FROM vals", "SAVEPOINT s", "DELETE FROM pairs",
			"ROLLBACK TO s", "RELEASE s", "INSERT INTO texts VALUES ('dice ' || hex(randomblob(8)) || ' ' || datetime('now'))"} {
			if _, err := tx.Exec(text); err != nil {
				return err
			}
		}
		_, err := tx.Exec("UPDATE pairs SET v = ? WHERE k = ? AND n = 1", 2.5, round)
		return err
	}))
	_, err := db.Exec("INSERT INTO vals(v) VALUES (1); INSERT INTO child VALUES (1, ?)", round+"0")
	equal(fmt.Sprint("ErrUnique: ", err), errors.Is(err, driver.ErrUnique), true)
	exec(db, "ANALYZE")
}

// load writes until its input ends, at most for half an hour, and prints the id of each acknowledged write. A write may fail because
// the cluster is not available, but not with an error of SQL.
func load(db *sql.DB) {
	const first, second = "INSERT INTO load(id, t, b, r) VALUES (?, ?, ?, ?)", "INSERT INTO mirror VALUES (?)"
	running, cancel := context.WithTimeout(ctx, 30*time.Minute)
	go func() {
		defer cancel()
		_, err := io.Copy(io.Discard, os.Stdin)
		check("input", err)
	}()
	var next atomic.Int64
	var writers sync.WaitGroup
	for w := range 3 {
		writers.Go(func() {
			for id := next.Add(1); running.Err() == nil; id = next.Add(1) {
				args := []any{id, fmt.Sprint("row ", id), []byte{0, byte(id)}, float64(id) / 4, id}
				var err error
				if w > 0 {
					_, err = db.Exec(first+";"+second, args...)
				} else {
					err = driver.RunTx(ctx, db, nil, func(tx *sql.Tx) error {
						if _, err := tx.Exec(first, args[:4]...); err != nil {
							return err
						}
						_, err := tx.Exec(second, id)
						return err
					})
				}
				report(id, err)
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	writers.Wait()
}

func report(id int64, err error) {
	const sqlError, constraint = 1, 19
	var failed *driver.Error
	switch {
	case err == nil:
		fmt.Println(id)
	case errors.As(err, &failed) && (failed.Code == sqlError || failed.Code == constraint):
		check("load", err)
	default:
		fmt.Println("error:", err)
	}
}

// connect opens a typed session, which ends with the program.
func connect(dsn string) (*driver.Connector, *driver.Conn) {
	config, err := driver.ParseDSN(dsn)
	check("ParseDSN", err)
	connector, err := driver.NewConnector(config)
	check("NewConnector", err)
	conn, err := connector.Open(ctx)
	check("Open", err)
	return connector, conn
}

// feed prints the changes from an index up to the first row of the table last_change, with their values as they are stored.
func feed(dsn, from string) {
	const operation, table, fields = 1, 2, 8
	_, conn := connect(dsn)
	results, err := conn.Control(ctx, "changes", from)
	check("feed", err)
	for results.NextResult() {
		for results.Next() {
			switch row := results.Row(); row[operation] {
			case "insert", "update", "delete", "schema", "restore":
				if row[table] == "last_change" {
					return
				}
				fmt.Printf("%#v\n", row[:fields])
			}
		}
	}
	check("feed", fmt.Errorf("it ended before the last change: %v", results.Err()))
}

// client checks what docs/driver.md says about database/sql.
func client(db *sql.DB) {
	for _, level := range []driver.Level{driver.LevelLocal, driver.LevelSession, driver.LevelLinearizable, driver.LevelStrong} {
		for _, v := range values {
			var got any
			check("select ?", db.QueryRowContext(driver.WithLevel(ctx, level), "SELECT ?", v).Scan(&got))
			equal("a value at level "+string(level), got, v)
		}
	}
	for i, v := range values[:len(values)-1] {
		var got any
		check("stored value", db.QueryRow("SELECT v FROM vals WHERE id = ?", i+1).Scan(&got))
		equal("stored value", got, v)
	}
	var at time.Time
	var yes any
	check("time", db.QueryRow("SELECT at, yes FROM times WHERE at = ?", moment).Scan(&at, &yes))
	equal("time and bool", []any{at.Equal(moment), yes}, []any{true, true})
	var n int64
	check("returning", db.QueryRow("INSERT INTO mirror VALUES (?) RETURNING id", 5).Scan(&n))
	equal("returning", n, int64(5))
	n, _ = exec(db, "UPDATE pairs SET v = 1").RowsAffected()
	equal("rows affected", n, int64(len(values)))
	for text, want := range map[string]error{"INSERT INTO mirror VALUES (5)": driver.ErrPrimaryKey,
		"INSERT INTO child VALUES (-1, 'x')": driver.ErrForeignKey, "INSERT INTO child VALUES (1, '')": driver.ErrCheck,
		"INSERT INTO pairs VALUES (NULL, 1, 1)": driver.ErrNotNull, "SELECT * FROM _rsqld_meta": driver.ErrDenied,
		"INSERT INTO vals(v) VALUES (zeroblob(40000000))": driver.ErrTooLarge} {
		_, err := db.Exec(text)
		equal(fmt.Sprint(text, ": ", err), errors.Is(err, want), true)
	}
	_, err := db.Prepare("SELECT nothing_here FROM vals")
	var e *driver.Error
	equal("error of Prepare", errors.As(err, &e) && e.Code == 1 && e.Offset == 7, true)
	tx, err := db.BeginTx(ctx, nil)
	check("begin", err)
	exec(tx, "DELETE FROM mirror")
	check("rollback", tx.Rollback())
	tx, err = db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	check("begin read-only", err)
	check("read-only", tx.QueryRow("SELECT count(*) FROM mirror").Scan(&n))
	equal("rows after a rollback", n, int64(1))
	check("commit", tx.Commit())
}

// typed uses driver.Conn at a follower or the leader.
func typed(dsn string) {
	connector, conn := connect(dsn)
	equal("members", len(connector.Members()), 3)
	count := func(results *driver.Results, err error) (n int) {
		check("typed request", err)
		for results.NextResult() {
			for results.Next() {
				n++
			}
		}
		check("typed rows", errors.Join(results.Err(), results.Close()))
		return n
	}
	equal("rows of two results", count(conn.Execute(ctx, driver.Request{SQL: "SELECT 1; SELECT * FROM pairs"})), 1+len(values))
	equal("rows of the command nodes", count(conn.Control(ctx, "nodes")), 3)
}

// keys opens sessions with keys of a data source name.
func keys(dsn string) {
	for _, key := range []string{"target=leader", "spread=true&own_connections=2", "level=local&max_staleness=1h", "commit_timeout=1m"} {
		db, err := sql.Open("rsqld", dsn+"&"+key)
		check(key, err)
		var sessions []*sql.Conn
		for range 12 { // more than have a connection of their own
			conn, err := db.Conn(ctx)
			check(key, err)
			_, err = conn.ExecContext(ctx, "UPDATE counter SET n = n + ?", 1)
			check(key, err)
			sessions = append(sessions, conn)
		}
		for _, conn := range sessions {
			check(key, conn.Close())
		}
		check(key, db.Close())
	}
}
