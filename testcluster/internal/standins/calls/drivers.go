//go:build !glebarez

package main

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"time"

	mattn "github.com/mattn/go-sqlite3"
	modernc "modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// drivers contains the name of each driver in database/sql.
var drivers = map[string]string{"mattn": "sqlite3", "modernc": "sqlite"}

// describe returns the type and the codes of an error.
func describe(err error) []any {
	switch e := err.(type) {
	case mattn.Error:
		return []any{"mattn.Error", int(e.Code), int(e.ExtendedCode), e.SQLOffset(), errors.Is(err, mattn.ErrConstraint)}
	case *modernc.Error:
		return []any{"modernc.Error", e.Code()}
	}
	return []any{"error"}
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

func readonly(p *program) {
	raw(func(conn any) error {
		for _, schema := range []string{"", "main", "MAIN", "other"} {
			p.print(conn.(*mattn.SQLiteConn).Readonly(schema))
		}
		return nil
	})(p)
}

var ofDrivers = []scenario{
	{name: "IsReadOnly", only: "modernc", keys: "?mode=ro", run: func(p *program) {
		raw(func(conn any) error {
			for _, schema := range []string{"main", "other"} {
				p.print(conn.(interface{ IsReadOnly(string) (bool, error) }).IsReadOnly(schema))
			}
			return nil
		})(p)
	}},
	{name: "Readonly", only: "mattn", keys: "?mode=ro", run: readonly},
	{name: "Readonly ignores query_only", only: "mattn", keys: "?_query_only=1", run: readonly},
	{name: "layouts with a Z", only: "mattn", run: func(p *program) {
		defer func(layouts []string) { mattn.SQLiteTimestampFormats = layouts }(mattn.SQLiteTimestampFormats)
		mattn.SQLiteTimestampFormats = []string{time.RFC3339Nano, time.DateTime}
		storing("DATETIME")(p)
	}},
	{name: "ColumnInfo", only: "modernc", run: raw(func(conn any) error {
		_, err := conn.(interface {
			ColumnInfo(string) ([]modernc.ColumnInfo, error)
		}).ColumnInfo("SELECT 1")
		return err
	})},
	{name: "malformed names", only: "modernc", run: func(p *program) {
		for _, name := range []string{"a.db?%zz", "a.db?vfs=a&vfs=b", "a.db?_txlock=never"} {
			_, err := modernc.NewConnector(name)
			p.print(err)
		}
	}},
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
