package repl

import (
	"errors"

	"github.com/rsqld/rsqld/db/sqlite"
)

// warnOfDefaults warns of each default that calls a function of another program. SQLite looks for it only when an
// insert omits the column, which those of a dump never do.
func warnOfDefaults(conn *sqlite.Conn, p *progress) error {
	defaults, err := conn.Internal(`SELECT t.name, c.name, c.dflt_value
		FROM sqlite_schema AS t, builtin.pragma_table_info(t.name) AS c
		WHERE t.type = 'table' AND t.rootpage > 0 AND instr(c.dflt_value, '(')`)
	if err != nil {
		return err
	}
	defer defaults.Release()
	for {
		more, err := defaults.Step()
		if err != nil || !more {
			return err
		}
		err = conn.Exec("EXPLAIN SELECT " + defaults.ColumnText(2))
		if failed, is := errors.AsType[*sqlite.Error](err); is && failed.Code == sqlite.CodeError {
			p.warn("inserts into table %q will fail if they omit the column %q: %s; give it a value, "+
				"or load the table with another DEFAULT",
				defaults.ColumnText(0), defaults.ColumnText(1), failed.Message)
		} else if err != nil {
			return err
		}
	}
}
