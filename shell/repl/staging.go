package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// staging is a dump in a temporary database.
type staging struct {
	shell *Shell
	name  string
	dir   string // of the temporary database
	conn  *sqlite.Conn
	// spool contains the statements so far, and footprint the objects that they name.
	spool     *spool
	footprint footprint
	// lines contains the line that creates each table.
	lines    map[string]int
	newest   int64 // highest rowid in sqlite_schema
	staged   int64 // bytes of the executed statements
	progress *progress
	// ended reports whether the running statement must end.
	ended func() bool
}

// stepsPerLook is the number of virtual machine steps between two calls of ended.
const stepsPerLook = 100_000

// newStaging creates a temporary database.
func newStaging(s *Shell, r *reading) (*staging, error) {
	dir, err := os.MkdirTemp("", "rsqld-load-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary database for the dump: %w", err)
	}
	l := &staging{shell: s, name: cmp.Or(r.name, "the dump"), dir: dir, lines: make(map[string]int), footprint: newFootprint()}
	l.progress = newProgress(s.Stderr, s.Live, s.Now, "reading "+l.name, r.total)
	l.conn, err = sqlite.Open(filepath.Join(dir, "dump.sqlite"), stagingOptions())
	if err == nil {
		l.conn.SetProgress(stepsPerLook, func() bool { return l.ended != nil && l.ended() })
		err = l.conn.Exec("BEGIN")
	}
	if err == nil {
		l.spool, err = newSpool(filepath.Join(dir, "statements"))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating a temporary database for the dump: %w", err), l.close())
	}
	return l, nil
}

// stagingOptions returns the options of a database that is deleted after any error and needs no durability. Like
// sqlite3 it executes the dump without restrictions, except that it cannot attach files.
func stagingOptions() sqlite.Options {
	return sqlite.Options{
		Create: true,
		Limits: []sqlite.LimitValue{{Limit: sqlite.LimitAttached, Value: 0}},
		Pragmas: []sqlite.Pragma{
			{Name: "journal_mode", Value: "off", Want: "off"},
			{Name: "synchronous", Value: "off", Want: "0"},
			{Name: "foreign_keys", Value: "off", Want: "0"},
			{Name: "trusted_schema", Value: "off", Want: "0"},
		},
	}
}

func (l *staging) close() error {
	l.progress.clear()
	var err error
	if l.conn != nil {
		err = l.conn.Close()
	}
	if l.spool != nil {
		err = errors.Join(err, l.spool.close())
	}
	return errors.Join(err, os.RemoveAll(l.dir))
}

// stage executes a statement on the temporary database.
func (l *staging) stage(ctx context.Context, statement Statement) error {
	l.ended = func() bool { return l.shell.interrupted(ctx) }
	err := l.conn.Exec(statement.Text)
	if failed, is := errors.AsType[*sqlite.Error](err); is {
		if failed.Code == sqlite.CodeInterrupt {
			return errInterrupted
		}
		return &driver.Error{Class: driver.ClassSQL, Code: failed.Code, ExtendedCode: failed.Extended, Offset: failed.Offset,
			Message: failed.Message + " (the script begins like a dump of sqlite3 and is loaded as one)"}
	}
	if err == nil && changesSchema(statement.Text) {
		err = l.created(statement.Line)
	}
	l.staged += int64(len(statement.Text)) + 1
	l.progress.updateBytes(l.staged)
	return err
}

// commit ends the dump.
func (l *staging) commit() error {
	// RESET reads the schema again. Otherwise SQLite does not find virtual tables that were inserted into sqlite_schema.
	return l.conn.Exec("COMMIT; PRAGMA writable_schema=RESET")
}

// created records the line of the script that created the newest objects of the schema, for errors.
func (l *staging) created(line int) error {
	stmt, err := l.conn.Internal("SELECT name, rowid FROM sqlite_schema WHERE rowid > ? ORDER BY rowid")
	if err != nil {
		return err
	}
	defer stmt.Release()
	if err := stmt.BindInt64(1, l.newest); err != nil {
		return err
	}
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			return err
		}
		l.lines[stmt.ColumnText(0)], l.newest = line, stmt.ColumnInt64(1)
	}
}

// place returns the name of a table and the line that creates it.
func (l *staging) place(table string) string {
	if line := l.lines[table]; line > 0 {
		return fmt.Sprintf("table %s (%s:%d)", table, l.name, line)
	}
	return "table " + table
}
