package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A script that begins like a dump of sqlite3, with foreign keys off and a transaction, cannot be sent statement by
// statement: its tables may have any order, it may write shadow tables and the schema itself, and one transaction may
// be larger than a log entry. It is loaded in two steps. First, the shell executes all statements on a plain database
// in a temporary file. This finds every error of the script, with its line, before the cluster changes. Then it sends
// the content of that database to the cluster in requests of limited size; see sending.

// maxDumpStatement is the maximum size of a statement in a dump, in bytes. A blob needs two bytes of text for each of
// its bytes. Only tests change it.
var maxDumpStatement = 256 << 20

// reading is a script that is being read.
type reading struct {
	name  string
	total int64 // size in bytes; zero if it is not known
	begun bool  // a statement was executed
	// held is the first statement while it may be the beginning of a dump.
	held *Statement
	load *staging // the dump that is being loaded; nil for any other script
}

// newReading begins a script. The caller must close it.
func newReading(name string, script io.Reader) *reading {
	r := &reading{name: name}
	if file, ok := script.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			r.total = info.Size()
		}
	}
	return r
}

// close discards an incomplete dump and prints that nothing was loaded.
func (r *reading) close() error {
	if r.load == nil {
		return nil
	}
	err := r.load.close()
	fmt.Fprintf(r.load.shell.Stderr, "nothing of %s was loaded\n", r.load.name)
	return err
}

// executeOrLoad executes a statement of a script or of the user. It detects and loads dumps.
func (s *Shell) executeOrLoad(ctx context.Context, name string, statement Statement) error {
	r := s.reading
	if r == nil {
		return s.run(ctx, name, statement)
	}
	if r.load != nil {
		return s.takeDumped(ctx, statement)
	}
	first := !r.begun
	r.begun = true
	if first && isStatement(statement.Text, "pragma", "foreign_keys", "=", "off") {
		r.held = &statement
		return nil
	}
	if held := r.held; held != nil {
		r.held = nil
		if isStatement(statement.Text, "begin", "transaction") || isStatement(statement.Text, "begin") {
			var err error
			r.load, err = newStaging(s, r)
			return s.fail(statement, name, err)
		}
		if err := s.run(ctx, name, *held); err != nil {
			return err
		}
	}
	return s.run(ctx, name, statement)
}

// takeDumped processes a statement of a dump. An error ends the script even with --keep-going, because the dump cannot
// be loaded without the statement.
func (s *Shell) takeDumped(ctx context.Context, statement Statement) error {
	r := s.reading
	if s.interrupted(ctx) {
		return errInterrupted
	}
	ended, err := r.load.stage(ctx, statement)
	if err == nil && ended {
		s.schema.stale = true
		err = s.interruptible(ctx, r.load.send)
		err = errors.Join(err, r.load.close())
		r.load, statement = nil, Statement{} // errors of the load do not concern the COMMIT
	}
	if err == nil {
		return nil
	}
	return cmp.Or(s.fail(statement, r.name, err), errReported)
}

// endReading processes the end of a script.
func (s *Shell) endReading(ctx context.Context) error {
	r := s.reading
	if held := r.held; held != nil {
		r.held = nil
		return s.run(ctx, r.name, *held)
	}
	if r.load == nil {
		return nil
	}
	return cmp.Or(s.fail(Statement{}, r.name, errors.New("the dump is incomplete: it ends without COMMIT")), errReported)
}

// interrupted reports whether the user has pressed Ctrl-C.
func (s *Shell) interrupted(ctx context.Context) bool {
	if s.catching {
		return ctx.Err() != nil
	}
	select {
	case <-s.Interrupts:
		return true
	default:
		return ctx.Err() != nil
	}
}

// isStatement reports whether a statement consists of words, ignoring case.
func isStatement(text string, words ...string) bool {
	s := sqltext.NewScanner(text)
	for _, word := range words {
		if !strings.EqualFold(s.Next().Text, word) {
			return false
		}
	}
	return s.Rest() == ""
}

// staging is a dump in a temporary database.
type staging struct {
	shell *Shell
	name  string
	dir   string // of the temporary database
	conn  *sqlite.Conn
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
	l := &staging{shell: s, name: cmp.Or(r.name, "the dump"), dir: dir, lines: make(map[string]int)}
	l.progress = newProgress(s.Stderr, s.Live, s.Now, "reading "+l.name, r.total)
	l.conn, err = sqlite.Open(filepath.Join(dir, "dump.sqlite"), stagingOptions())
	if err == nil {
		l.conn.SetProgress(stepsPerLook, func() bool { return l.ended != nil && l.ended() })
		err = l.conn.Exec("BEGIN")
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
	return errors.Join(err, os.RemoveAll(l.dir))
}

// stage executes a statement on the temporary database. ended reports that it was the last one of the dump.
func (l *staging) stage(ctx context.Context, statement Statement) (ended bool, err error) {
	l.ended = func() bool { return l.shell.interrupted(ctx) }
	switch {
	case isStatement(statement.Text, "commit"), isStatement(statement.Text, "commit", "transaction"),
		isStatement(statement.Text, "end"):
		// RESET reads the schema again. Otherwise SQLite does not find virtual tables that were inserted into
		// sqlite_schema.
		return true, l.conn.Exec("COMMIT; PRAGMA writable_schema=RESET")
	case isStatement(statement.Text, "rollback"):
		return false, errors.New("the dump ends with ROLLBACK: the program that wrote it reported errors")
	}
	err = l.conn.Exec(statement.Text)
	if failed, is := errors.AsType[*sqlite.Error](err); is {
		if failed.Code == sqlite.CodeInterrupt {
			return false, errInterrupted
		}
		return false, &driver.Error{Class: driver.ClassSQL, Code: failed.Code, ExtendedCode: failed.Extended, Offset: failed.Offset,
			Message: failed.Message + " (the script begins like a dump of sqlite3 and is loaded as one)"}
	}
	if err == nil && changesSchema(statement.Text) {
		err = l.created(statement.Line)
	}
	l.staged += int64(len(statement.Text)) + 1
	l.progress.updateBytes(l.staged)
	return false, err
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
