package repl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A dump is sent in this order:
//
//	tables
//	rows                          in any order: the dump has disabled foreign keys for the session
//	counters of AUTOINCREMENT
//	indexes, views
//	virtual tables, their rows
//	triggers                      after the rows, because inserts would fire them
//	user_version, application_id, ANALYZE
//
// Each request is one log entry and is atomic. Content that cannot be loaded is refused before the first request, as
// far as it can be detected.

const (
	// schemaBytes bounds a request with CREATE statements.
	schemaBytes = 1 << 20
	// manyRows is the number of rows from which an index is created before the rows are loaded. Creating it afterwards
	// is one log entry, during which all nodes apply nothing else.
	manyRows = 1_000_000
)

// sending is a staged dump that is being sent to the cluster.
type sending struct {
	*staging
	schema *dump.Schema
	early  map[string]bool // indexes that were created before the rows
	// The batch contains rows of one table.
	args       []any
	rows, size int

	requests int      // number of executed requests
	loaded   int64    // rows
	sent     int64    // bytes of values
	done     []string // tables whose rows are complete
	warnings int
}

// send sends the staged database to the cluster.
func (l *staging) send(ctx context.Context) error {
	l.ended = func() bool { return ctx.Err() != nil }
	schema, err := dump.Read(l.conn)
	if err != nil {
		return err
	}
	x := &sending{staging: l, schema: schema, early: make(map[string]bool)}
	l.progress.clear()
	l.progress = newProgress(l.shell.Stderr, l.shell.Live, l.shell.Now, "loading "+l.name, 0)
	if err := x.prepare(); err != nil {
		return fmt.Errorf("%w; nothing of %s was loaded", err, l.name)
	}
	// The dump begins with this statement. As in sqlite3, it applies to all further statements of the session.
	if err = l.shell.query(ctx, "", nil, "PRAGMA foreign_keys=OFF"); err == nil {
		err = x.all(ctx)
	}
	l.progress.clear()
	if err != nil {
		x.reportLoaded(err)
		return err
	}
	l.progress.close("loaded", x.loaded, fmt.Sprintf("into %s, with %s, %s and %s, from %s",
		counted(len(schema.Tables), "table"), counted(len(schema.Indexes), "index"), counted(len(schema.Views), "view"),
		counted(len(schema.Triggers), "trigger"), l.name))
	return x.verify(ctx)
}

// prepare returns an error if the dump contains something that cannot be loaded.
func (x *sending) prepare() error {
	for i := range x.schema.Tables {
		switch t := &x.schema.Tables[i]; t.Kind {
		case dump.Contentless:
			return fmt.Errorf("%s is a contentless full-text table, and its text is not in the dump: remove it from the dump, "+
				"and index the texts again", x.place(t.Name))
		case dump.Foreign:
			return fmt.Errorf("%s is a virtual table of an unsupported module: fts5, rtree and geopoly are supported",
				x.place(t.Name))
		}
	}
	return nil
}

// all runs all steps in order.
func (x *sending) all(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		x.tables, x.ordinary, x.sequences, x.createRemaining, x.virtual, x.triggers, x.header,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// write sends a request.
func (x *sending) write(ctx context.Context, sql string, args []any) error {
	return x.request(ctx, driver.Request{SQL: sql, Args: args, Atomic: true})
}

func (x *sending) request(ctx context.Context, request driver.Request) error {
	err := Execute(ctx, x.shell.Client, request, nil)
	if err == nil {
		x.requests++
	}
	return err
}

// tables creates the ordinary tables, and the indexes of large tables.
func (x *sending) tables(ctx context.Context) error {
	var list []string
	large := make(map[string]bool)
	for i := range x.schema.Tables {
		t := &x.schema.Tables[i]
		if t.Kind != dump.Ordinary {
			continue
		}
		list = append(list, t.SQL)
		count, err := x.count(t)
		if err != nil {
			return err
		}
		large[t.Name] = count >= manyRows
	}
	for _, o := range x.schema.Indexes {
		if large[o.Table] {
			x.early[o.Name] = true
			list = append(list, o.SQL)
		}
	}
	return x.create(ctx, list)
}

func (x *sending) count(t *dump.Table) (count int64, err error) {
	stmt, err := x.conn.Internal("SELECT count(*) FROM " + quoteName(t.Name))
	if err != nil {
		return 0, err
	}
	defer stmt.Release()
	_, err = stmt.Step()
	return stmt.ColumnInt64(0), err
}

// create sends CREATE statements in as few requests as schemaBytes permits.
func (x *sending) create(ctx context.Context, list []string) error {
	var b strings.Builder
	for i, sql := range list {
		b.WriteString(dump.Ended(sql) + "\n")
		if b.Len() < schemaBytes && i < len(list)-1 {
			continue
		}
		if err := x.write(ctx, b.String(), nil); err != nil {
			return fmt.Errorf("creating the schema: %w", err)
		}
		b.Reset()
	}
	return nil
}

// ordinary sends the rows of ordinary tables.
func (x *sending) ordinary(ctx context.Context) error {
	for i := range x.schema.Tables {
		if t := &x.schema.Tables[i]; t.Kind == dump.Ordinary {
			if err := x.table(ctx, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// table sends the rows of a table.
func (x *sending) table(ctx context.Context, t *dump.Table) error {
	err := t.Rows(ctx, x.conn, func(row *sqlite.Stmt) error { return x.row(ctx, t, row) })
	if err == nil {
		err = x.flush(ctx, t)
	}
	if err == nil {
		x.done = append(x.done, t.Name)
	}
	return err
}

// valuesOf returns the values of a row and their size in bytes.
func valuesOf(row *sqlite.Stmt, columns int) (values []any, size int) {
	for i := range columns {
		v := row.Column(i)
		size += 8 + len(v.Bytes)
		switch v.Type {
		case sqlite.Integer:
			values = append(values, v.Int)
		case sqlite.Float:
			values = append(values, v.Float)
		case sqlite.Text:
			values = append(values, string(v.Bytes))
		case sqlite.Blob:
			values = append(values, append([]byte{}, v.Bytes...))
		default:
			values = append(values, nil)
		}
	}
	return values, size
}

// row adds a row to the batch, and sends the batch when it is full.
func (x *sending) row(ctx context.Context, t *dump.Table, row *sqlite.Stmt) error {
	if batchFull(x.rows, x.size, len(t.Columns)) {
		if err := x.flush(ctx, t); err != nil {
			return err
		}
	}
	values, size := valuesOf(row, len(t.Columns))
	x.args = append(x.args, values...)
	x.rows++
	x.size += size
	return nil
}

// flush sends the batch.
func (x *sending) flush(ctx context.Context, t *dump.Table) error {
	if x.rows == 0 {
		return nil
	}
	if err := x.write(ctx, t.Insert(x.rows), x.args); err != nil {
		return fmt.Errorf("loading %s: %s after the first %d of the dump: %w",
			x.place(t.Name), counted(x.rows, "row"), x.loaded, err)
	}
	x.loaded += int64(x.rows)
	x.sent += int64(x.size)
	clear(x.args)
	x.args, x.rows, x.size = x.args[:0], 0, 0
	x.progress.update(x.sent, x.loaded)
	return nil
}

// sequences sets the counters of AUTOINCREMENT.
func (x *sending) sequences(ctx context.Context) error {
	return dump.Sequences(x.conn, x.schema.Tables, func(table string, value sqlite.Value) error {
		const sql = "DELETE FROM sqlite_sequence WHERE name = ?; INSERT INTO sqlite_sequence VALUES(?, ?)"
		err := x.write(ctx, sql, []any{table, table, value.Int})
		if err != nil {
			return fmt.Errorf("setting the counter of %s: %w", x.place(table), err)
		}
		return nil
	})
}

// createRemaining creates the remaining indexes, and the views.
func (x *sending) createRemaining(ctx context.Context) error {
	for _, o := range x.schema.Indexes {
		if x.early[o.Name] {
			continue
		}
		// One log entry each, because it reads the whole table.
		if err := x.request(ctx, driver.Request{SQL: o.SQL, Atomic: true, Heavy: true}); err != nil {
			return fmt.Errorf("creating index %s: %w", o.Name, err)
		}
	}
	return x.createObjects(ctx, x.schema.Views)
}

// virtual creates the virtual tables and fills them. For an external content table it fills only the index.
func (x *sending) virtual(ctx context.Context) error {
	for i := range x.schema.Tables {
		t := &x.schema.Tables[i]
		if t.Kind == dump.Ordinary {
			continue
		}
		list := []string{t.SQL}
		for _, c := range t.Config {
			name := quoteName(t.Name)
			list = append(list, fmt.Sprintf("INSERT INTO %s(%s, rank) VALUES(%s, %s)", name, name, c[0], c[1]))
		}
		if err := x.create(ctx, list); err != nil {
			return err
		}
		if err := x.table(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

func (x *sending) triggers(ctx context.Context) error { return x.createObjects(ctx, x.schema.Triggers) }

func (x *sending) createObjects(ctx context.Context, objects []dump.Object) error {
	var list []string
	for _, o := range objects {
		list = append(list, o.SQL)
	}
	return x.create(ctx, list)
}

// header sets the values that belong to no table.
func (x *sending) header(ctx context.Context) error {
	for pragma, value := range map[string]int64{
		"user_version": x.schema.UserVersion, "application_id": x.schema.ApplicationID,
	} {
		if value == 0 {
			continue
		}
		if err := x.write(ctx, fmt.Sprintf("PRAGMA %s=%d", pragma, value), nil); err != nil {
			return err
		}
	}
	if !x.schema.Analyzed {
		return nil
	}
	if err := x.request(ctx, driver.Request{SQL: "ANALYZE", Atomic: true, Heavy: true}); err != nil {
		fmt.Fprintf(x.shell.Stderr, "warning: everything was loaded except the statistics: %v\n", err)
	}
	return nil
}

// reportLoaded prints what the cluster contains after a load has failed.
func (x *sending) reportLoaded(failure error) {
	unknown := errors.Is(failure, driver.ErrOutcomeUnknown)
	if x.requests == 0 && !unknown {
		fmt.Fprintf(x.shell.Stderr, "nothing of %s was loaded\n", x.name)
		return
	}
	whole := "none"
	if len(x.done) > 0 {
		whole = strings.Join(x.done, ", ")
	}
	rows := counted(x.loaded, "row")
	if unknown {
		rows = "at least " + rows
	}
	fmt.Fprintf(x.shell.Stderr, "%s of %s were loaded (complete tables: %s); drop its tables before you load it again\n", rows, x.name, whole)
}

// verify looks for violated foreign keys in the tables that have any.
func (x *sending) verify(ctx context.Context) error {
	checked := 0
	for i := range x.schema.Tables {
		t := &x.schema.Tables[i]
		var keys, broken int64
		take := func(to *int64) func([]any) { return func(row []any) { *to, _ = row[0].(int64) } }
		err := x.shell.query(ctx, "strong", take(&keys), "SELECT count(*) FROM pragma_foreign_key_list(?1)", t.Name)
		if err == nil && keys > 0 {
			checked++
			const check = "SELECT count(*) FROM pragma_foreign_key_check(?1)"
			err = x.shell.query(ctx, "strong", take(&broken), check, t.Name)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			x.warn("the foreign keys of table %s could not be checked: %v", t.Name, err)
		case broken > 0:
			x.warn("table %s has %s with a broken foreign key: PRAGMA foreign_key_check(%s) lists them",
				t.Name, counted(broken, "row"), quoteName(t.Name))
		}
	}
	if checked > 0 && x.warnings == 0 {
		fmt.Fprintf(x.shell.Stderr, "checked the foreign keys of %s: no violation\n", counted(checked, "table"))
	}
	return nil
}

func (x *sending) warn(format string, args ...any) {
	x.warnings++
	fmt.Fprintf(x.shell.Stderr, "warning: %s\n", visibleText(fmt.Sprintf(format, args...), ""))
}
