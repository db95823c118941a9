package main

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"

	mattn "github.com/mattn/go-sqlite3"
	modernc "modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// keys returns scenarios for data source names. Each driver also gets the keys of the other one.
func keys() (all []scenario) {
	for _, keys := range []string{
		"_loc=auto", "_loc=Asia/Tokyo", "_timezone=Asia/Tokyo", "_time_format=sqlite", "_time_format=datetime&_timezone=Local",
		"_time_format=string_no_monotonic", "_inttotime=1", "_texttotime=1", "_time_integer_format=unix&_inttotime=1",
		"_time_integer_format=unix_milli", "_time_integer_format=unix_micro&_inttotime=1", "_time_integer_format=unix_nano&_inttotime=1",
	} {
		all = append(all, scenario{name: keys, keys: "?" + keys, run: storing("DATETIME")})
	}
	for _, keys := range []string{
		"", "_fk=1", "_foreign_keys=true", "_foreign_keys=on&_fk=off", "_pragma=foreign_keys(1)", "_pragma=foreign_keys%3DON&_txlock=exclusive",
		"_sync=OFF&_cache_size=10&_mutex=no&cache=private&mode=rwc&unknown=1", "_pragma=busy_timeout(900)&_pragma=synchronous(0)",
		"_cslike=0&_rt=0", "mode=ro", "_query_only=1", "_pragma=query_only(true)",
		"_cslike=1", "_rt=1", "_secure_delete=1", "_defer_fk=1", "_pragma=case_sensitive_like(1)", "_dqs=0", "_txlock=never", "mode=memory",
	} {
		all = append(all, scenario{name: "the keys " + keys, keys: "?" + keys, run: func(p *program) {
			p.query("PRAGMA foreign_keys")
			p.query("PRAGMA query_only")
			p.exec("DELETE FROM t WHERE id = 1")
			p.transact(nil, commit, func() { p.query("SELECT count(*) FROM child") })
		}})
	}
	for _, name := range []string{":memory:", "", "unmapped.db"} {
		all = append(all, scenario{name: "the name " + name, run: func(p *program) {
			p.use(drivers[p.driver], name)
			p.query("SELECT 1")
		}})
	}
	return append(all, scenario{name: "other forms of the name", run: func(p *program) {
		for _, name := range []string{p.driver + ".db", "./" + p.driver + ".db?mode=ro", "file:./" + p.driver + "%2Edb"} {
			p.use(drivers[p.driver], name)
			p.exec("UPDATE t SET n = n + 1")
		}
	}}, scenario{name: "keys that are deferred before BEGIN", keys: "?_pragma=foreign_keys(1)&_fk=1", run: func(p *program) {
		p.exec("CREATE TABLE late(id REFERENCES t)")
		for _, between := range []string{"PRAGMA foreign_keys", "DELETE FROM late"} {
			p.exec("PRAGMA defer_foreign_keys=on")
			p.exec(between)
			p.transact(nil, commit, func() { p.exec("INSERT INTO late VALUES (77)") })
		}
	}}, scenario{name: "the pragma busy_timeout", run: func(p *program) {
		p.query("PRAGMA busy_timeout = 1500")
		p.query("PRAGMA busy_timeout")
	}})
}

func init() {
	double := func(_ *modernc.FunctionContext, args []driver.Value) (driver.Value, error) {
		return 2 * args[0].(int64), nil
	}
	own := new(modernc.Driver)
	own.MustRegisterScalarFunction("double", 1, double)
	own.MustRegisterScalarFunction("abs", 1, double)
	own.MustRegisterCollationUtf8("nocase", strings.Compare)
	own.RegisterConnectionHook(func(c modernc.ExecQuerierContext, _ string) error {
		_, err := c.ExecContext(background, "PRAGMA foreign_keys = on", nil)
		return err
	})
	sql.Register("own modernc", own)
	sql.Register("own mattn", &mattn.SQLiteDriver{ConnectHook: func(c *mattn.SQLiteConn) error {
		double := func(n int64) int64 { return 2 * n }
		_, err := c.Exec("PRAGMA foreign_keys = on", nil)
		return errors.Join(err, c.RegisterFunc("double", double, true), c.RegisterFunc("abs", double, true),
			c.RegisterCollation("nocase", strings.Compare), c.SetFileControlInt("main", mattn.SQLITE_FCNTL_PERSIST_WAL, 0))
	}})
}

// registered returns a function that executes a query with the driver that has functions.
func registered(text string) func(*program) {
	return func(p *program) {
		p.use("own "+p.driver, p.file)
		p.query(text)
	}
}

// raw returns a function that calls f with a connection, and then uses it.
func raw(f func(conn any) error) func(*program) {
	return func(p *program) {
		if c, err := p.db.Conn(background); p.note(err) {
			p.note(c.Raw(f))
			p.note(c.Close())
		}
		p.exec("DELETE FROM t")
	}
}

var callbacks = []scenario{
	{name: "a hook executes SQL", run: registered("PRAGMA foreign_keys")},
	{name: "a function is not used", run: registered("SELECT 'double(1)' AS double")},
	{name: "a function", run: registered("SELECT double(2)")},
	{name: "a function replaces that of SQLite", run: registered("SELECT ABS (2)")},
	{name: "a collation replaces that of SQLite", run: registered("SELECT 'a' = 'A' COLLATE NOCASE")},
	{name: "a commit hook", run: raw(func(conn any) error {
		if c, is := conn.(*mattn.SQLiteConn); is {
			c.RegisterCommitHook(func() int { return 0 })
		} else {
			conn.(modernc.HookRegisterer).RegisterCommitHook(func() int32 { return 0 })
		}
		return nil
	})},
	{name: "a copy", run: raw(func(conn any) (err error) {
		if c, is := conn.(*mattn.SQLiteConn); is {
			_, err = c.Serialize("main")
		} else {
			_, err = conn.(interface{ Serialize() ([]byte, error) }).Serialize()
		}
		return err
	})},
	{name: "codes", only: "mattn", run: func(p *program) {
		for code := range 30 {
			p.print(mattn.ErrNo(code), mattn.ErrNo(code).Extend(2), mattn.Error{Code: mattn.ErrNo(code)})
		}
		p.print(int(mattn.ErrConstraintUnique), int(mattn.ErrBusySnapshot), int(mattn.ErrIoErrConvPath), mattn.SQLITE_SAVEPOINT,
			mattn.SQLITE_FCNTL_CKSM_FILE, mattn.SQLITE_LIMIT_WORKER_THREADS, mattn.SQLiteTimestampFormats)
	}},
	{name: "codes", only: "modernc", run: func(p *program) {
		p.print(lib.SQLITE_VERSION, lib.SQLITE_CONSTRAINT_UNIQUE, lib.SQLITE_BUSY_TIMEOUT, modernc.AuthRecursive)
		p.query("SELECT sqlite_version()")
	}},
	{name: "the description of a code", only: "modernc", run: func(p *program) { p.print(modernc.ErrorCodeString[lib.SQLITE_BUSY]) }},
}
