package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// ErrIncompatible reports that another execution version cannot read the schema.
var ErrIncompatible = errors.New("the schema needs the execution version in use")

// schemaObject is a table, index, view or trigger.
type schemaObject struct{ kind, name, table, sql string }

// CheckSchema returns an error if an execution version cannot compile a table, index, view or trigger that the version in use
// can compile. It creates them in empty databases, because their definitions do not depend on rows.
func (e *Engine) CheckSchema(ctx context.Context, v Version) error {
	objects, err := e.schemaObjects()
	if err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	inUse, err := e.compileSchema(ctx, e.generation.Load().version, objects)
	if err != nil {
		return err
	}
	other, err := e.compileSchema(ctx, v, objects)
	if err != nil {
		return err
	}
	for i, o := range objects {
		if inUse[i] == nil && other[i] != nil {
			return fmt.Errorf("%w: version %d with SQLite %s cannot compile %s %s: %w", ErrIncompatible, v.Number, v.Library.Version, o.kind, o.name, other[i])
		}
	}
	return nil
}

// compileSchema creates and compiles objects, and returns the error of each.
func (e *Engine) compileSchema(ctx context.Context, v Version, objects []schemaObject) (failures []error, err error) {
	conn, err := sqlite.Open(":memory:", v.options(sqlite.Options{Create: true, BoundedText: true, Memory: &e.config.Memory.Requests}))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	defer context.AfterFunc(ctx, conn.Interrupt)()
	failures = make([]error, len(objects))
	for i, o := range objects {
		// Only an INSERT compiles the defaults of a table. There are no triggers yet, whose errors it would include.
		if failures[i] = conn.Exec(o.sql); failures[i] == nil && o.kind == "table" {
			failures[i] = conn.Exec("EXPLAIN INSERT INTO " + sqltext.QuoteName(o.name) + " DEFAULT VALUES")
		}
	}
	for i, o := range objects {
		if failures[i] == nil {
			failures[i] = o.compile(conn)
		}
	}
	return failures, context.Cause(ctx)
}

// schemaObjects returns the objects that users have created: tables first, then indexes, views and triggers.
func (e *Engine) schemaObjects() ([]schemaObject, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	conn, err := openSnapshotReader(*e.generation.Load())
	if err != nil {
		return nil, err
	}
	const sql = `SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
		AND name NOT LIKE '\_rsqld%' ESCAPE '\' AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
		ORDER BY CASE type WHEN 'table' THEN 1 WHEN 'index' THEN 2 WHEN 'view' THEN 3 ELSE 4 END, rowid`
	list, err := queryAll(conn, sql, func(stmt *sqlite.Stmt) schemaObject {
		return schemaObject{stmt.ColumnText(0), stmt.ColumnText(1), stmt.ColumnText(2), stmt.ColumnText(3)}
	})
	return list, errors.Join(err, conn.Close())
}

// compile compiles a statement that uses the object. SQLite compiles a view or a trigger only when a statement needs it.
func (o schemaObject) compile(conn *sqlite.Conn) error {
	use := map[string]string{"table": `SELECT * FROM "%w"`, "view": `SELECT * FROM "%w"`, "index": `REINDEX "%w"`}[o.kind]
	name := o.name
	if o.kind == "trigger" {
		use, name = o.triggering(), o.table
	}
	var text string
	err := queryInternal(conn, "SELECT format(?1, ?2, group_concat(format('\"%w\" = NULL', name))) FROM pragma_table_xinfo(?2) WHERE hidden = 0",
		func(stmt *sqlite.Stmt) error { text = stmt.ColumnText(0); return nil }, use, name)
	if err != nil {
		return err
	}
	stmt, _, err := conn.Prepare(text)
	if err == nil {
		stmt.Release()
	}
	return err
}

// triggering returns the format of a statement that executes a trigger. Its arguments are the name of the table and the
// assignments of an UPDATE.
func (o schemaObject) triggering() string {
	for s := sqltext.NewScanner(o.sql); ; {
		switch t := s.Next(); {
		case t.Is("insert"):
			return `INSERT INTO "%w" DEFAULT VALUES`
		case t.Is("delete"):
			return `DELETE FROM "%w"`
		case t.Is("update"), t.Kind == sqltext.End:
			return `UPDATE "%w" SET %s`
		}
	}
}
