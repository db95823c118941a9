package model

import (
	"errors"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
)

// The engine's own SQL shares its connections with that of users. This file keeps their settings and schemas from
// changing it.

// Suspension contains the values of a connection that are meant for users.
type Suspension struct {
	conn               *sqlite.Conn
	length, parameters int
	foreignKeys        bool
}

// Suspend lifts the limits of a connection and turns its foreign keys off, until Resume. Stored results and definitions
// can exceed the limits, and a table of a user can refer to an internal one.
func Suspend(conn *sqlite.Conn) Suspension {
	s := Suspension{
		conn: conn, foreignKeys: conn.ForeignKeys(),
		length:     conn.Limit(sqlite.LimitLength, LargestValue),
		parameters: conn.Limit(sqlite.LimitVariableNumber, LargestParameters),
	}
	conn.SetForeignKeys(false)
	return s
}

// Resume ends the suspension.
func (s Suspension) Resume() {
	s.conn.Limit(sqlite.LimitLength, s.length)
	s.conn.Limit(sqlite.LimitVariableNumber, s.parameters)
	s.conn.SetForeignKeys(s.foreignKeys)
}

// Builtin returns the name of a table-valued function for a query that determines the result of an entry. A table of a
// user hides the function of the same name, except in a schema that does not exist. All other queries of this program
// therefore write "builtin." themselves.
func Builtin(function string, version uint32) string {
	if IndependentSQL.In(version) {
		return "builtin." + function
	}
	return function
}

// ReadSchema executes SQL that may make a defensive connection read the schema. It also accepts triggers on shadow
// tables, which ALTER TABLE can leave without the rule ReadableSchemas.
func ReadSchema(conn *sqlite.Conn, sql string) error {
	defer Suspend(conn).Resume()
	if err := conn.Exec(sql); SchemaProblem(err) == "" {
		return err
	}
	if err := conn.Config(sqlite.ConfigDefensive, false); err != nil {
		return err
	}
	return errors.Join(conn.Exec(sql), conn.Config(sqlite.ConfigDefensive, true))
}

// SchemaProblem returns the object and the reason if an error says that SQLite cannot parse a stored definition, and
// otherwise "". Only the text tells this error from that of a damaged page.
func SchemaProblem(err error) string {
	failed, ok := errors.AsType[*sqlite.Error](err)
	if !ok || failed.Code != sqlite.CodeCorrupt {
		return ""
	}
	if problem, ok := strings.CutPrefix(failed.Message, "malformed database schema "); ok {
		return strings.TrimSuffix(problem, ": "+indexRemedy)
	}
	return ""
}
