package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/tempdir"
)

// A script that begins like a dump of sqlite3, with foreign keys off and a transaction, cannot be sent statement by
// statement: its tables may have any order, it may write shadow tables and the schema itself, and one transaction may
// be larger than a log entry. It is loaded in two steps. First, the shell executes all statements on a plain database
// in a temporary file. This finds every error of the script, with its line, before the cluster changes. Then it sends
// the content of that database to the cluster, in one request if it fits; see sending.
//
// A migration begins in the same way. The shell therefore loads a script only if that has the effect of its statements:
// all of them have a form that dumps contain (see dumpForm), and none uses an object of the cluster (see footprint).
// As soon as one of these conditions fails, the script runs on the cluster from its first statement, like any other.

// maxDumpStatement is the maximum size of a statement in a dump, in bytes. A blob needs two bytes of text for each of
// its bytes. Only tests change it.
var maxDumpStatement = 256 << 20

// codeForeignKey is SQLITE_CONSTRAINT_FOREIGNKEY.
const codeForeignKey = 787

var (
	errIncompleteDump = errors.New("the dump is incomplete: it ends without COMMIT")
	errDumpRolledBack = errors.New("the dump ends with ROLLBACK: the program that wrote it reported errors")
)

// reading is a script that is being read.
type reading struct {
	name  string
	text  *userfile.Reader
	begun bool // a statement was executed
	// held contains the PRAGMA and the BEGIN while they may be the beginning of a dump.
	held []Statement
	load *staging // the dump that is being loaded; nil for any other script
	// locks is set while the held BEGIN is executed.
	locks bool
	// foreign is the script's footprint as long as it may be the dump of another program, which begins otherwise.
	foreign *footprint
}

// noteForeign records a statement that runs on the cluster.
func (r *reading) noteForeign(text string) {
	pragma := sqltext.PragmaWithValue(text)
	switch {
	case r.foreign == nil, pragma == "defer_foreign_keys", sqltext.ParseControl(text) != sqltext.NoControl:
	case !r.foreign.add(parseDumpForm(text)):
		r.foreign = nil
	}
}

// foreignHint returns the remedy for an error that a dump has only because it is not loaded as one, or "".
func (r *reading) foreignHint(statement Statement, err *driver.Error) string {
	switch {
	case r == nil:
		return ""
	case lacksInfinity(statement, err):
		return infinityRemedy
	case r.foreign == nil:
		return ""
	case sqltext.PragmaWithValue(statement.Text) == "writable_schema":
		return "if the script is a dump with full-text or R-tree tables, " +
			"`rsqld restore FILE` replaces the database by it"
	case !r.foreign.tables:
		return ""
	}
	const remedy = "`rsqld restore FILE` replaces the database by it. To add its tables instead, drop those " +
		"that it has created, and begin it with `PRAGMA foreign_keys=OFF;`. If it has no BEGIN, also add `BEGIN;` " +
		"after this and `COMMIT;` at its end"
	kind, _ := subject(err.Message)
	switch {
	case err.ExtendedCode == codeForeignKey, kind == "table" && strings.Contains(err.Message, "main."):
		return "the script looks like a dump that needs foreign keys off: " + remedy
	case err.Class == driver.ClassTooLarge && !strings.Contains(err.Message, "databases.max_bytes"):
		return "the script looks like a dump that is too large for one transaction: " + remedy
	}
	return ""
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
		r.held = []Statement{statement}
		return nil
	}
	if first && name != "" {
		r.foreign = new(newFootprint())
	}
	r.noteForeign(statement.Text)
	if r.held != nil && (isStatement(statement.Text, "begin", "transaction") || isStatement(statement.Text, "begin")) {
		var err error
		r.held = append(r.held, statement)
		r.load, err = newStaging(s, r)
		return s.failLoad(statement, err)
	}
	if r.held != nil && sqltext.ParseControl(statement.Text) == sqltext.BeginImmediate { // a migration
		r.held = append(r.held, statement)
		return s.release(ctx, statement)
	}
	return s.releaseAndRun(ctx, statement)
}

// takeDumped processes a statement of a script that has been a dump so far.
func (s *Shell) takeDumped(ctx context.Context, statement Statement) error {
	if s.interrupted(ctx) {
		return errInterrupted
	}
	l := s.reading.load
	switch sqltext.ParseControl(statement.Text) {
	case sqltext.Commit:
		return s.commitDump(ctx, statement)
	case sqltext.Rollback:
		return s.refuseDump(ctx, statement, errDumpRolledBack)
	}
	dumped := l.shapes.shapeOf(statement)
	if !l.footprint.add(dumped.form) {
		if l.footprint.tables && !strings.HasSuffix(statement.Text, ";") { // the file may be truncated in any word
			return s.refuseDump(ctx, statement, errIncompleteDump)
		}
		return s.releaseAndRun(ctx, statement)
	}
	err := l.stage(ctx, dumped)
	if _, is := errors.AsType[*driver.Error](err); is {
		l.footprint.addFailed(dumped.form)
		return s.refuseDump(ctx, statement, err)
	}
	if err == nil {
		err = l.spool.add(statement)
	}
	return s.failLoad(statement, err)
}

// commitDump loads a script that consists of the statements of a dump, unless its effect depends on the cluster.
func (s *Shell) commitDump(ctx context.Context, commit Statement) error {
	r := s.reading
	if !r.load.footprint.tables { // there are no rows to load
		return s.releaseAndRun(ctx, commit)
	}
	found, err := s.overlap(ctx)
	switch {
	case err != nil:
	case found.used:
		return s.releaseAndRun(ctx, commit)
	case found.taken != "":
		err = fmt.Errorf("creating the schema: %s already exists", found.taken)
	default:
		err = r.load.commit()
	}
	if err == nil {
		s.schema.stale = true
		err = errors.Join(s.interruptible(ctx, r.load.send), r.load.close())
		r.load, r.held = nil, nil
	}
	return s.failLoad(Statement{}, err) // errors of the load do not concern the COMMIT
}

// refuseDump reports the error of a statement in a dump. If the script uses objects of the cluster, it is no dump, and
// the statement runs there.
func (s *Shell) refuseDump(ctx context.Context, statement Statement, refusal error) error {
	found, err := s.overlap(ctx)
	if err == nil && found.used {
		return s.releaseAndRun(ctx, statement)
	}
	return s.failLoad(statement, cmp.Or(err, refusal))
}

// overlap compares the objects that the staged statements name with those of the cluster. It reads at level strong
// because the following writes depend on the result.
func (s *Shell) overlap(ctx context.Context) (found overlap, err error) {
	footprint := &s.reading.load.footprint
	err = s.interruptible(ctx, func(ctx context.Context) error {
		return s.query(ctx, "strong", func(row []any) { footprint.compare(plainText(row[0], ""), plainText(row[1], ""), &found) },
			`SELECT type, name FROM sqlite_schema WHERE tbl_name NOT LIKE '\_rsqld%' ESCAPE '\'`)
	})
	if err != nil {
		return overlap{}, fmt.Errorf("reading the schema of the cluster: %w", err)
	}
	return found, nil
}

// failLoad is like fail, but an error ends the script even with --keep-going, because a dump cannot be loaded without
// one of its statements.
func (s *Shell) failLoad(statement Statement, err error) error {
	if err == nil {
		return nil
	}
	if l := s.reading.load; l != nil {
		l.stopProgress()
	}
	return cmp.Or(s.fail(statement, s.reading.name, tempdir.Explain(err)), errReported)
}

// releaseAndRun executes the statements that were held back, and then one that shows that the script is no dump.
func (s *Shell) releaseAndRun(ctx context.Context, statement Statement) error {
	if err := s.release(ctx, statement); err != nil {
		return err
	}
	return s.run(ctx, s.reading.name, statement)
}

// release executes on the cluster all statements that were held back because the script might be a dump. next is the
// place that shows that it is none.
func (s *Shell) release(ctx context.Context, next Statement) (err error) {
	r := s.reading
	if r == nil {
		return nil
	}
	held, l := r.held, r.load
	if l != nil && l.spool.full {
		return s.failLoad(next, fmt.Errorf("the script is no dump of new tables, and it is too large for one transaction (more than %d MiB): "+
			"split it, or run it with sqlite3 on a file and load this with rsqld restore", maxSpool>>20))
	}
	r.held, r.load = nil, nil
	if l != nil {
		l.stopProgress()
		defer func() { err = errors.Join(err, s.failLoad(Statement{}, l.close())) }()
	}
	for _, statement := range held {
		r.locks = sqltext.ParseControl(statement.Text).Begins()
		err := s.run(ctx, r.name, statement)
		if r.locks && s.Client.Transaction() == driver.TxNone {
			err = cmp.Or(err, errReported) // even with --keep-going, because each statement would be committed alone
		}
		if r.locks = false; err != nil {
			return err
		}
	}
	if l == nil {
		return nil
	}
	for statement, err := range l.spool.all() {
		if err != nil {
			return s.failLoad(Statement{}, err)
		}
		if err = s.run(ctx, r.name, statement); errors.Is(err, errReported) {
			fmt.Fprintln(s.Stderr, "the script runs as one transaction: it has a statement that no dump contains, or uses an object of the cluster")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// beginMigration takes the write lock, because a script cannot be repeated after a conflict, which sql.transactions may permit.
func (s *Shell) beginMigration(ctx context.Context) error {
	err := s.send(ctx, "BEGIN EXCLUSIVE")
	if errors.Is(err, driver.ErrDenied) { // the user only reads
		return s.send(ctx, "BEGIN")
	}
	return err
}

// endReading processes the end of a script.
func (s *Shell) endReading(ctx context.Context) error {
	if l := s.reading.load; l != nil && l.footprint.tables {
		found, err := s.overlap(ctx)
		if err != nil || !found.used {
			return s.failLoad(Statement{}, cmp.Or(err, errIncompleteDump))
		}
	}
	return s.release(ctx, Statement{})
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
