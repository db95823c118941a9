package engine

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// DatabaseID identifies a database. It is the index of the entry that created it, so a name that is used again has another ID.
type DatabaseID uint64

// Every cluster has the database "default". Its file also contains the members, users, settings and the catalog of databases.
const (
	DefaultID       DatabaseID = 0
	DefaultDatabase            = "default"
)

// Database is a row of the catalog.
type Database struct {
	ID   DatabaseID
	Name string
	// MaxBytes is the maximum size of the database. If it is 0, the setting databases.max_bytes applies.
	MaxBytes int64
}

var databaseName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// CheckDatabaseName returns an error if no database can have the name.
func CheckDatabaseName(name string) error {
	if !databaseName.MatchString(name) {
		return fmt.Errorf("%.70q is not the name of a database: use 1 to 63 of a-z, 0-9, _ and -, and begin with a letter or a digit", name)
	}
	return nil
}

// errNeedsSet is returned by an Engine without a Set for entries and files of a cluster with named databases.
var errNeedsSet = errors.New("the cluster has several databases: open them with engine.OpenSet")

// refuseCatalog returns errNeedsSet for a command that only a Set can apply.
func refuseCatalog(c *commandpb.Command) error {
	if command.ChangesCatalog(c) {
		return errNeedsSet
	}
	return nil
}

// catalog lists the databases. It is immutable.
type catalog struct {
	// all begins with default. The others are sorted by name.
	all    []Database
	byName map[string]Database
	byID   map[DatabaseID]Database
}

// onlyDefault describes a cluster whose file has no catalog.
var onlyDefault = newCatalog([]Database{{Name: DefaultDatabase}})

func newCatalog(all []Database) *catalog {
	c := &catalog{all: all, byName: make(map[string]Database, len(all)), byID: make(map[DatabaseID]Database, len(all))}
	for _, d := range all {
		c.byName[d.Name], c.byID[d.ID] = d, d
	}
	return c
}

// restrict returns the catalog of those databases that have a mark.
func (c *catalog) restrict(marks map[DatabaseID]Chain) *catalog {
	if len(c.all) == 0 { // it is that of a named database, whose file has taken the place of default
		return onlyDefault
	}
	return newCatalog(slices.DeleteFunc(slices.Clone(c.all), func(d Database) bool {
		_, exists := marks[d.ID]
		return !exists
	}))
}

// hasCatalog reports whether the file belongs to a cluster that has applied an entry about databases.
func (s *state) hasCatalog() bool { return s.format == CatalogFormat }

// databases returns the catalog, also if the file has none.
func (s *state) databases() *catalog { return cmp.Or(s.catalog, onlyDefault) }

// bindingColumn returns the expression for the database of a user.
func (s *state) bindingColumn() string {
	if s.hasCatalog() {
		return "bound_to"
	}
	return "''"
}

// loadCatalog reads what CatalogFormat adds.
func (s *state) loadCatalog(conn *sqlite.Conn) error {
	if !s.hasCatalog() {
		return nil
	}
	all, err := queryAll(conn, "SELECT id, name, max_bytes FROM _rsqld_databases ORDER BY id <> 0, name", func(stmt *sqlite.Stmt) Database {
		return Database{DatabaseID(stmt.ColumnInt64(0)), stmt.ColumnText(1), stmt.ColumnInt64(2)}
	})
	if err != nil {
		return err
	}
	s.catalog = newCatalog(all)
	return queryInternal(conn, "SELECT entries, time_set FROM _rsqld_meta", func(stmt *sqlite.Stmt) error {
		s.entries, s.timeSet = uint64(stmt.ColumnInt64(0)), raft.Index(stmt.ColumnInt64(1))
		return nil
	})
}

// storeCounts writes the values that CatalogFormat adds to _rsqld_meta.
func (w *writer) storeCounts() error {
	if !w.state.hasCatalog() {
		return nil
	}
	return execInternal(w.conn, "UPDATE _rsqld_meta SET entries = ?, time_set = ? WHERE id = 1", int64(w.state.entries), int64(w.state.timeSet))
}

// The following commands are alone in their batches, so w.state has the current catalog.

// changeCatalog executes a statement that changes the catalog, which it creates first if the file has none.
func (w *writer) changeCatalog(sql string, args ...any) error {
	if w.state.cluster == [16]byte{} {
		return ErrNotBootstrapped
	}
	w.changed = true
	if !w.state.hasCatalog() {
		w.schemaChanged, w.left.schema, w.left.stale = true, true, true
		if err := w.conn.Exec(stripComments(catalogSQL) + "; INSERT INTO _rsqld_databases VALUES (0, 'default', 0)"); err != nil {
			return fmt.Errorf("creating the catalog: %w", err)
		}
		w.state.format, w.state.timeSet = CatalogFormat, 0 // a restart forgets timeSet without a catalog
	}
	return execInternal(w.conn, sql, args...)
}

// createDatabase adds a database to the catalog. The Set creates its file.
func (w *writer) createDatabase(index raft.Index, c *commandpb.CreateDatabase) error {
	if err := cmp.Or(CheckDatabaseName(c.Name), w.checkMaxSize(c.MaxBytes)); err != nil {
		return &refusal{err}
	}
	known := w.state.databases()
	if _, exists := known.byName[c.Name]; exists {
		return fmt.Errorf("database %q: %w", c.Name, ErrDatabaseExists)
	}
	if limit := w.state.limits.maxDatabases; int64(len(known.all)) > limit {
		return &refusal{fmt.Errorf("the cluster may have %d named databases: drop one, or raise the setting %s", limit, SettingMaxDatabases)}
	}
	return w.changeCatalog("INSERT INTO _rsqld_databases VALUES (?, ?, ?)", int64(index), c.Name, c.MaxBytes)
}

// dropDatabase removes a database from the catalog. Its users and settings are removed too, so that they do not apply to the
// next database of that name. The Set deletes the file.
func (w *writer) dropDatabase(c *commandpb.DropDatabase) error {
	d, exists := w.state.databases().byID[DatabaseID(c.Id)]
	switch {
	case !exists, c.Name != "" && c.Name != d.Name:
		return ErrNoDatabase
	case d.ID == DefaultID:
		return &refusal{errors.New("the database default cannot be dropped: drop its tables instead")}
	}
	for _, sql := range []string{
		"DELETE FROM _rsqld_user_tokens WHERE user IN (SELECT name FROM _rsqld_users WHERE bound_to = ?)",
		"DELETE FROM _rsqld_users WHERE bound_to = ?",
		"DELETE FROM _rsqld_databases WHERE name = ?",
	} {
		if err := w.changeCatalog(sql, d.Name); err != nil {
			return err
		}
	}
	for _, name := range SettingsOf(d.Name) {
		if w.state.databaseSettings[name] == "" {
			continue
		}
		if err := w.storeSettings(map[string]string{name: ""}); err != nil {
			return err
		}
	}
	return nil
}

// checkReset returns an error unless a database can be reset. s is the state of default.
func (s *state) checkReset(id DatabaseID) error {
	if _, exists := s.databases().byID[id]; !exists || id == DefaultID {
		return ErrNoDatabase
	}
	return nil
}

// resets reports whether an entry is a ResetDatabase of a database.
func (d *decodedEntry) resets(id DatabaseID) bool {
	reset := d.command.GetResetDatabase()
	return reset != nil && DatabaseID(reset.Id) == id
}

// limitDatabase changes the maximum size of a database, also to less than its size.
func (w *writer) limitDatabase(c *commandpb.LimitDatabase) error {
	if _, exists := w.state.databases().byID[DatabaseID(c.Id)]; !exists {
		return ErrNoDatabase
	}
	if err := w.checkMaxSize(c.MaxBytes); err != nil {
		return &refusal{err}
	}
	return w.changeCatalog("UPDATE _rsqld_databases SET max_bytes = ? WHERE id = ?", c.MaxBytes, int64(c.Id))
}

// bindUser restricts a new user to a database.
func (w *writer) bindUser(u *commandpb.User) error {
	if _, exists := w.state.databases().byName[u.Database]; !exists {
		return fmt.Errorf("database %.70q: %w", u.Database, ErrNoDatabase)
	}
	return w.changeCatalog("UPDATE _rsqld_users SET bound_to = ? WHERE name = ?", u.Database, u.Name)
}
