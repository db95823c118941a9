package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// version returns the version for a database. Without the right one, it returns an error and the newest one, which can
// read the database but must not execute entries.
func (c *Config) version(x model.Execution) (model.Version, error) {
	newest := c.Versions[len(c.Versions)-1]
	if x.Version == 0 {
		return newest, nil
	}
	if v, exists := c.variants[x]; exists {
		return v, nil
	}
	i := slices.IndexFunc(c.Versions, func(v model.Version) bool { return v.Number == x.Version })
	switch {
	case x.Version > newest.Number:
		return newest, fmt.Errorf("%w with version %d: it contains %s; %w",
			model.ErrVersion, x.Version, c.versionText(), model.ErrUpgrade)
	case i < 0:
		return newest, fmt.Errorf("%w with version %d: it contains %s; start the previous program or a released one",
			model.ErrVersion, x.Version, c.versionText())
	case c.AnyPlatform:
		return model.ForeignVariant(c.Versions[i], x), nil
	}
	return newest, fmt.Errorf("%w: it computes version %d differently from the program that wrote the data; %s; "+
		"start the node on the platform of that program: %s",
		model.ErrVersion, x.Version, sqlite.DescribeBuild(), model.PlatformAdvice(x.Version))
}

// HasOtherFingerprint reports whether only Config.AnyPlatform lets a Set execute the entries of its cluster.
func HasOtherFingerprint(s *Set) bool {
	x := s.root.State().Execution
	_, known := s.root.config.variants[x]
	return x.Version != 0 && !known
}

// versionText lists the versions that the program contains.
func (c *Config) versionText() string {
	numbers := make([]string, len(c.Versions))
	for i, v := range c.Versions {
		numbers[i] = fmt.Sprint(v.Number)
	}
	last := len(numbers) - 1
	if last == 0 {
		return "version " + numbers[0]
	}
	return "versions " + strings.Join(numbers[:last], ", ") + " and " + numbers[last]
}

// storedMeta returns the row of _rsqld_meta of a database that no connection has open. Every SQLite can read
// databases of earlier versions.
func (c *Config) storedMeta(path string) (*system.State, error) {
	conn, s, err := c.openMeta(path)
	if err != nil {
		return nil, err
	}
	return s, conn.Close()
}

// openMeta returns the row of _rsqld_meta of a database, and the connection of the newest SQLite that has read it.
func (c *Config) openMeta(path string) (*sqlite.Conn, *system.State, error) {
	o := sqlite.CheckpointOptions()
	o.Library = c.newestLibrary()
	o.Configs = append(o.Configs, sqlite.ConfigValue{Config: sqlite.ConfigNoCheckpointOnClose, On: true})
	conn, err := sqlite.Open(path, o)
	if err != nil {
		return nil, nil, err
	}
	s := new(system.State)
	if err := s.LoadMeta(conn); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, s, nil
}

func (c *Config) newestLibrary() *sqlite.Library { return c.Versions[len(c.Versions)-1].Library }

// Execution returns the number of the execution version in use, or 0 before Bootstrap.
func (e *Engine) Execution() uint32 { return e.State().Execution.Version }

// VersionInUse returns the variant of the execution version that the cluster uses, or an error that matches ErrVersion.
func (e *Engine) VersionInUse() (model.Version, error) { return e.config.version(e.State().Execution) }

// executable returns the entries that can form a batch. Without the version in use, each entry must be checked.
func (e *Engine) executable(entries []model.Entry) []model.Entry {
	if _, err := e.config.version(e.State().Execution); err != nil {
		return entries[:1]
	}
	return entries
}

// checkVersion returns an error if this program cannot execute an entry, or could not execute the entries after a
// change of the version. To change the version does not need the one in use. Therefore a cluster can also be upgraded
// by stopping all nodes and starting programs that contain only the next version.
func (e *Engine) checkVersion(entry *model.Entry) error {
	if entry.Command == nil {
		return nil
	}
	needed := e.State().Execution
	if next := model.ExecutionOf(entry.ChangesExecution()); next.Version != 0 && needed.Precedes(next) {
		needed = next
	}
	_, err := e.config.version(needed)
	return err
}

// followVersion makes all connections use the SQLite of the execution version in use.
func (e *Engine) followVersion(h *txn.Hold) error {
	s := e.State()
	next, err := e.config.version(s.Execution)
	if err != nil || next == e.generation.Load().Version {
		return nil // after an error, the next entry is not applied
	}
	began := time.Now()
	if err := e.useVersion(h, next); err != nil {
		return fmt.Errorf("changing to execution version %d: %w", next.Number, err)
	}
	e.log.Info("changed the execution version",
		"version", next.Number, "sqlite", next.Library.Version, "index", s.Base.Applied.Index, "dur", time.Since(began))
	return nil
}

// useVersion closes all connections, and opens the database with another version. Two libraries must never have the
// same file open, because each keeps the locks in its own memory.
func (e *Engine) useVersion(h *txn.Hold, version model.Version) error {
	return e.alone(h, model.ErrSwitched, func() (err error) {
		if h.Writer() != nil {
			// The next writer continues the write-ahead log. To move it to the database would take too long.
			err = errors.Join(h.Writer().KeepLog(), h.CloseWriter())
		}
		next := *e.generation.Load()
		if next.Version.Library != version.Library {
			e.disk.EndScratches(model.ErrSwitched) // a snapshot that is being sent reads through the former library
		}
		next.Version = version
		e.generation.Store(&next)
		return errors.Join(err, e.reopen(h))
	})
}

// ErrIncompatible reports that another execution version cannot read the schema.
var ErrIncompatible = errors.New("the schema needs the execution version in use")

// schemaObject is a table, index, view or trigger.
type schemaObject struct{ kind, name, table, sql string }

// CheckSchema returns an error if an execution version cannot compile a table, index, view or trigger that the version
// in use can compile. It creates them in empty databases, because their definitions do not depend on rows.
func (e *Engine) CheckSchema(ctx context.Context, v model.Version) error {
	objects, err := e.schemaObjects()
	if err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	inUse, err := e.config.compileSchema(ctx, e.generation.Load().Version, objects)
	if err != nil {
		return err
	}
	other, err := e.config.compileSchema(ctx, v, objects)
	if err != nil {
		return err
	}
	for i, o := range objects {
		if inUse[i] == nil && other[i] != nil {
			return fmt.Errorf("%w: version %d with SQLite %s cannot compile %s %s: %w",
				ErrIncompatible, v.Number, v.Library.Version, o.kind, o.name, other[i])
		}
	}
	return nil
}

// compileSchema creates and compiles objects, and returns the error of each.
func (c *Config) compileSchema(
	ctx context.Context, v model.Version, objects []schemaObject,
) (failures []error, err error) {
	conn, err := sqlite.Open(":memory:", model.Options(v, sqlite.Options{
		Create: true, BoundedText: true, Memory: &c.Memory.Requests,
		Configs: []sqlite.ConfigValue{{Config: sqlite.ConfigTrustedSchema, On: false}},
	}))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	defer context.AfterFunc(ctx, conn.Interrupt)()
	failures = make([]error, len(objects))
	for i, o := range objects {
		// Only an INSERT compiles the defaults of a table. There are no triggers yet, whose errors it would include.
		failures[i] = conn.Exec(o.sql)
		if failures[i] == nil && o.kind == "table" {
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
	conn, err := files.OpenSnapshotReader(*e.generation.Load())
	if err != nil {
		return nil, err
	}
	const sql = `SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL
		AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
		AND name NOT LIKE '\_rsqld%' ESCAPE '\'
		AND name NOT IN (SELECT name FROM builtin.pragma_table_list WHERE type = 'shadow')
		ORDER BY CASE type WHEN 'table' THEN 1 WHEN 'index' THEN 2 WHEN 'view' THEN 3 ELSE 4 END, rowid`
	list, err := model.QueryAll(conn, sql, func(stmt *sqlite.Stmt) schemaObject {
		return schemaObject{stmt.ColumnText(0), stmt.ColumnText(1), stmt.ColumnText(2), stmt.ColumnText(3)}
	})
	return list, errors.Join(err, conn.Close())
}

// compile compiles a statement that uses the object. SQLite compiles a view or a trigger only when a statement needs
// it.
func (o schemaObject) compile(conn *sqlite.Conn) error {
	use := map[string]string{"table": `SELECT * FROM "%w"`, "view": `SELECT * FROM "%w"`,
		"index": `REINDEX "%w"`}[o.kind]
	name := o.name
	if o.kind == "trigger" {
		use, name = o.triggering(), o.table
	}
	var text string
	err := model.Query(conn, "SELECT format(?1, ?2, group_concat(format('\"%w\" = NULL', "+
		"name))) FROM builtin.pragma_table_xinfo(?2) WHERE hidden = 0",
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
