package main

import (
	"context"
	"database/sql"
	"time"
)

var (
	background       = context.Background()
	commit, rollback = (*sql.Tx).Commit, (*sql.Tx).Rollback
)

// endless is a query that never ends.
const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"

var arguments = []scenario{
	{name: "arguments", run: func(p *program) {
		a, b := sql.Named("a", "A"), sql.Named("b", "B")
		for _, text := range []string{
			"SELECT 1", "SELECT ?", "SELECT ?, ?", "SELECT ?2, ?1", "SELECT ?2", "SELECT $2, $1, $2", "SELECT $2", "SELECT :a, :b, :a",
			"SELECT @b, $a", "SELECT :a, ?", "SELECT ?, :b", "SELECT ?; SELECT ?", "SELECT :a; SELECT :b", "SELECT '?', ? -- ?",
		} {
			for _, args := range [][]any{{}, {1}, {1, 2}, {1, 2, 3}, {a}, {a, b}, {b, a}, {1, b}, {a, 2}, {1, 2, a, b}} {
				p.print(text, args)
				p.query(text, args...)
			}
		}
	}},
	{name: "arguments of several writes", run: func(p *program) {
		p.exec("INSERT INTO t(name) VALUES (?); INSERT INTO child VALUES (?)", "c", 2)
		p.exec("INSERT INTO t(name) VALUES (?); INSERT INTO t(name, n) VALUES (?, ?)", "d")
		p.query("SELECT * FROM t")
		p.query("SELECT * FROM child")
	}},
	{name: "a write in Query without Next", run: func(p *program) {
		for _, text := range []string{"INSERT INTO t(name) VALUES ('new')", "DROP TABLE child", "DELETE FROM missing"} {
			if rows, err := p.db.Query(text); p.note(err) {
				p.note(rows.Close())
			}
			p.query("SELECT count(*), (SELECT count(*) FROM sqlite_schema WHERE name = 'child') FROM t")
			p.query(text)
		}
	}},
	{name: "a rebuild with foreign keys", run: func(p *program) {
		p.exec(`PRAGMA foreign_keys = on; CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
			CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); INSERT INTO c VALUES (1)`)
		_, err := p.db.Exec(`BEGIN; PRAGMA foreign_keys = off; CREATE TABLE new_p(id INTEGER PRIMARY KEY);
			INSERT INTO new_p SELECT * FROM p; DROP TABLE p; ALTER TABLE new_p RENAME TO p; COMMIT`)
		p.note(err)
		p.query("SELECT count(*) FROM c")
	}},
	{name: "a parent is dropped with foreign keys", run: func(p *program) {
		p.exec(`PRAGMA foreign_keys = on; CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
			CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); INSERT INTO c VALUES (1)`)
		_, err := p.db.Exec("DROP TABLE p")
		p.note(err)
		p.query("SELECT count(*) FROM c")
	}},
	{name: "prepared statements", run: func(p *program) {
		for _, text := range []string{
			"SELECT name FROM t WHERE id = ?", "UPDATE t SET n = n + ?; DELETE FROM child", "SELECT * FROM missing", "SELEC",
		} {
			if s, err := p.db.Prepare(text); p.note(err) {
				p.result(s.Exec(1))
				p.result(s.Exec())
				p.result(s.Exec(1, 2))
				p.rows(s.Query(2))
				p.note(s.Close())
			}
		}
		p.query("SELECT sum(n), (SELECT count(*) FROM child) FROM t")
	}},
}

var statements = []scenario{
	{name: "errors", run: func(p *program) {
		p.exec("CREATE TABLE v(x INTEGER) STRICT; CREATE TRIGGER no BEFORE DELETE ON v BEGIN SELECT raise(ABORT, 'no'); END")
		p.exec("INSERT INTO v VALUES (1); PRAGMA foreign_keys = on")
		for _, text := range []string{
			"INSERT INTO t VALUES (1, 'c', 0)", "INSERT INTO t VALUES (3, 'a', 0)", "INSERT INTO t VALUES (3, NULL, 0)",
			"INSERT INTO t VALUES (3, 'c', -1)", "INSERT INTO t VALUES ('x', 'c', 0)", "INSERT INTO child VALUES (9)",
			"INSERT INTO v VALUES ('x')", "INSERT INTO v(rowid) VALUES (1)", "DELETE FROM v", "SELEC 1", "SELECT 1;  SELECT missing",
			"SELECT * FROM missing", "SELECT missing(1)", "CREATE TABLE t(a)", "SELECT abs(-9223372036854775808)", "SELECT 'open",
			"COMMIT", "ROLLBACK", "RELEASE missing", "SELECT json('{')",
		} {
			p.print(text)
			p.exec(text)
			p.note(p.db.QueryRow(text).Scan())
			if p.driver != "glebarez" { // see the next scenario
				p.query(text)
			}
		}
	}},
	{name: "an error in the first row", run: func(p *program) { p.query("SELECT json('{')") }},
	{name: "results", run: func(p *program) {
		for _, text := range []string{
			"SELECT 1", "INSERT INTO t(name) VALUES ('c'), ('d')", "CREATE TABLE v(x)", "SELECT 1", "UPDATE t SET n = 5", "DELETE FROM t WHERE 0",
			"INSERT OR IGNORE INTO t(name) VALUES ('a')", "REPLACE INTO t VALUES (1, 'a', 0)",
			"WITH x AS (SELECT 1) UPDATE t SET n = 6 WHERE id < 3", "INSERT INTO v VALUES (1); DELETE FROM t WHERE id > 2; -- comment",
		} {
			p.print(text)
			p.exec(text)
		}
		p.query("SELECT last_insert_rowid(), changes(), \"a string\"")
	}},
	{name: "statements before an error remain", run: func(p *program) {
		p.exec("INSERT INTO t(name) VALUES ('c'); INSERT INTO t(name) VALUES ('a'); INSERT INTO t(name) VALUES ('d')")
		p.query("SELECT name FROM t ORDER BY 1")
	}},
	{name: "queries that write", run: func(p *program) {
		p.query("INSERT INTO t(name) VALUES ('c'), ('d') RETURNING id, name")
		p.query("DELETE FROM t WHERE id = 2")
		p.query("UPDATE t SET n = 7; SELECT 1; SELECT n FROM t")
	}},
	{name: "a query without a statement", run: func(p *program) { p.query("-- only a comment") }},
	{name: "a write whose rows are not read", run: func(p *program) {
		if rows, err := p.db.Query("INSERT INTO t(name) VALUES ('e'), ('f') RETURNING id"); p.note(err) {
			p.note(rows.Close())
		}
		p.query("SELECT count(*) FROM t")
	}},
	{name: "RETURNING without rows", run: func(p *program) { p.exec("DELETE FROM t RETURNING id") }},
	{name: "a comment after a query", run: func(p *program) { p.query("SELECT 1; -- comment") }},
	{name: "a write after a query", run: func(p *program) { p.query("SELECT 1; DELETE FROM t;\n") }},
	{name: "an error after rows", run: func(p *program) { p.query("SELECT abs(-9223372036854775806 - id) FROM t") }},
	{name: "a refused statement", run: func(p *program) { p.exec("ATTACH ':memory:' AS other") }},
	{name: "the journal mode", run: func(p *program) { p.query("PRAGMA journal_mode") }},
	{name: "contexts", run: func(p *program) {
		ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
		defer cancel()
		_, err := p.db.ExecContext(ctx, endless)
		p.print(err == context.DeadlineExceeded)
		if p.driver == "glebarez" { // the real one cannot cancel Rows.Next, and would never return
			return
		}
		ctx, cancel = context.WithCancel(background)
		time.AfterFunc(50*time.Millisecond, cancel)
		p.print(p.db.QueryRowContext(ctx, endless).Scan(new(int)) == context.Canceled)
		p.print(p.db.Ping())
	}},
}

// impatient sets a short busy timeout in all drivers.
const impatient = "?_busy_timeout=100&_pragma=busy_timeout(100)"

var transactions = []scenario{
	{name: "commit and rollback", run: func(p *program) {
		p.transact(nil, commit, func() { p.exec("INSERT INTO t(name) VALUES ('c')") })
		p.transact(&sql.TxOptions{Isolation: sql.LevelReadCommitted}, rollback, func() {
			p.exec("DELETE FROM t; SAVEPOINT s; INSERT INTO t(name) VALUES ('d'); ROLLBACK TO s")
			p.exec("INSERT INTO t(name) VALUES (NULL)")
			p.exec("BEGIN")
			p.query("SELECT count(*) FROM t")
		})
		p.transact(nil, commit, func() { p.exec("INSERT OR ROLLBACK INTO t(name) VALUES ('a')") })
		p.query("SELECT name FROM t ORDER BY 1")
	}},
	{name: "a commit violates a foreign key", keys: "?_fk=1&_pragma=foreign_keys(1)", run: func(p *program) {
		p.transact(nil, commit, func() { p.exec("INSERT INTO child VALUES (9)") })
		p.query("SELECT * FROM child")
	}},
	{name: "BEGIN on the pool", run: func(p *program) {
		for _, text := range []string{
			"BEGIN", "DELETE FROM t", "ROLLBACK", "BEGIN IMMEDIATE; DELETE FROM t WHERE id = 1", "COMMIT", "SAVEPOINT s", "DELETE FROM t",
			"ROLLBACK TO s", "RELEASE s",
		} {
			p.exec(text)
		}
		p.exec("BEGIN; INSERT INTO t(name) VALUES (?); COMMIT", "c")
		p.query("SELECT name FROM t ORDER BY 1")
	}},
	{name: "a statement beside open rows", run: func(p *program) {
		p.transact(nil, commit, func() {
			rows, err := p.on.Query("SELECT id FROM t")
			for p.note(err); rows.Next(); {
				p.exec("INSERT INTO child VALUES (2)")
			}
			p.note(rows.Err())
		})
	}},
	{name: "savepoints of a reader", keys: "?mode=ro", run: func(p *program) {
		savepoints := func() {
			for _, text := range []string{
				"SAVEPOINT a", "SAVEPOINT b; SAVEPOINT A", "RELEASE a", "ROLLBACK TO b", "SELECT * FROM t", "ROLLBACK TO a", "RELEASE b",
				"RELEASE a", "ROLLBACK TO a",
			} {
				p.exec(text)
			}
		}
		p.transact(nil, commit, savepoints)
		savepoints()
	}},
	{name: "a temporary table", run: func(p *program) { p.exec("CREATE TEMP TABLE z(a); DROP TABLE z") }},
	{name: "a write in a read-only transaction", run: func(p *program) {
		p.transact(&sql.TxOptions{ReadOnly: true}, commit, func() { p.exec("DELETE FROM t") })
	}},
	{name: "a wrong statement is prepared in a transaction", run: func(p *program) {
		p.transact(nil, commit, func() {
			_, err := p.on.(*sql.Tx).Prepare("SELEC")
			p.print("prepared", err == nil)
		})
	}},
	{name: "a locked database", keys: impatient + "&_txlock=immediate", run: func(p *program) {
		p.db.SetMaxOpenConns(2)
		p.transact(nil, commit, func() {
			began := time.Now()
			_, err := p.db.Begin()
			p.note(err)
			p.print("has waited", time.Since(began) >= 100*time.Millisecond)
		})
	}},
	{name: "a transaction after one that has read", keys: impatient, run: func(p *program) {
		p.db.SetMaxOpenConns(2)
		p.transact(nil, commit, func() {
			p.query("SELECT count(*) FROM t")
			p.transact(nil, commit, func() { p.query("SELECT count(*) FROM t") })
		})
	}},
}
