package system

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Catalog lists the databases. It is immutable.
type Catalog struct {
	// All begins with default. The others are sorted by name.
	All    []model.Database
	ByName map[string]model.Database
	ByID   map[model.DatabaseID]model.Database
}

// OnlyDefault describes a cluster whose file has no catalog.
var OnlyDefault = newCatalog([]model.Database{{Name: model.DefaultDatabase}})

func newCatalog(all []model.Database) *Catalog {
	c := &Catalog{
		All: all, ByName: make(map[string]model.Database, len(all)),
		ByID: make(map[model.DatabaseID]model.Database, len(all)),
	}
	for _, d := range all {
		c.ByName[d.Name], c.ByID[d.ID] = d, d
	}
	return c
}

// Finished returns the databases that clients can use, in the order of All.
func (c *Catalog) Finished() []model.Database {
	return slices.DeleteFunc(slices.Clone(c.All), model.Database.IsUnfinished)
}

// Restrict returns the catalog of those databases that have a result chain.
func (c *Catalog) Restrict(chains map[model.DatabaseID]model.Chain) *Catalog {
	if len(c.All) == 0 { // it is that of a named database, whose file has taken the place of default
		return OnlyDefault
	}
	return newCatalog(slices.DeleteFunc(slices.Clone(c.All), func(d model.Database) bool {
		_, exists := chains[d.ID]
		return !exists
	}))
}

// HasCatalog reports whether the file belongs to a cluster that has applied an entry about databases.
func (s *State) HasCatalog() bool { return s.Format == CatalogFormat }

// Databases returns the catalog, also if the file has none.
func (s *State) Databases() *Catalog { return cmp.Or(s.Catalog, OnlyDefault) }

// bindingColumn returns the expression for the database of a user.
func (s *State) bindingColumn() string {
	if s.HasCatalog() {
		return "bound_to"
	}
	return "''"
}

// loadCatalog reads what CatalogFormat adds.
func (s *State) loadCatalog(conn *sqlite.Conn) error {
	if !s.HasCatalog() {
		return nil
	}
	const sql = "SELECT id, name, max_bytes FROM _rsqld_databases ORDER BY id <> 0, name"
	all, err := model.QueryAll(conn, sql, func(stmt *sqlite.Stmt) model.Database {
		return model.Database{
			ID: model.DatabaseID(stmt.ColumnInt64(0)), Name: stmt.ColumnText(1), MaxBytes: stmt.ColumnInt64(2),
		}
	})
	if err != nil {
		return err
	}
	s.Catalog = newCatalog(all)
	return model.Query(conn, "SELECT entries, time_set FROM _rsqld_meta", func(stmt *sqlite.Stmt) error {
		s.entries, s.timeSet = uint64(stmt.ColumnInt64(0)), raft.Index(stmt.ColumnInt64(1))
		return nil
	})
}

// storeCounts writes the values that CatalogFormat adds to _rsqld_meta.
func (t *Tables) storeCounts() error {
	if !t.State.HasCatalog() {
		return nil
	}
	return model.Exec(t.Conn, "UPDATE _rsqld_meta SET entries = ?, time_set = ? WHERE id = 1", int64(t.State.entries),
		int64(t.State.timeSet))
}

// The following commands are alone in their batches, so the state has the current catalog.

// changeCatalog executes a statement that changes the catalog, which it creates first if the file has none.
func (t *Tables) changeCatalog(sql string, args ...any) error {
	if t.State.Cluster == [16]byte{} {
		return model.ErrNotBootstrapped
	}
	if !t.State.HasCatalog() {
		t.onSchemaChange()
		exec := t.execAlter
		if !t.Follows(model.IndependentSQL) {
			exec = t.Conn.Exec
		}
		err := exec(stripComments(catalogSQL) + "; INSERT INTO _rsqld_databases VALUES (0, 'default', 0)")
		if err != nil {
			return fmt.Errorf("creating the catalog: %w", err)
		}
		t.State.Format, t.State.timeSet = CatalogFormat, 0 // a restart forgets timeSet without a catalog
	}
	return model.Exec(t.Conn, sql, args...)
}

// createDatabase adds a database to the catalog. The Set creates its file.
func (t *Tables) createDatabase(index raft.Index, c *commandpb.CreateDatabase) error {
	if err := cmp.Or(model.CheckDatabaseName(c.Name), t.checkMaxSize(c.MaxBytes)); err != nil {
		return model.Refuse(err)
	}
	known := t.State.Databases()
	name := c.Name
	if c.Unfinished {
		name = model.UnfinishedName(name)
	}
	if err := cmp.Or(known.checkVacant(c.Name), known.checkVacant(name)); err != nil {
		return err
	}
	if limit := t.State.Limits.MaxDatabases; int64(len(known.All)) > limit {
		return model.Refuse(fmt.Errorf("the cluster may have %d named databases: drop one, or raise the setting %s",
			limit, model.SettingMaxDatabases))
	}
	return t.changeCatalog("INSERT INTO _rsqld_databases VALUES (?, ?, ?)", int64(index), name, c.MaxBytes)
}

func (c *Catalog) checkVacant(name string) error {
	if _, exists := c.ByName[name]; exists {
		return fmt.Errorf("database %q: %w", name, model.ErrDatabaseExists)
	}
	return nil
}

// finishDatabase gives an unfinished database its name and its settings.
func (t *Tables) finishDatabase(c *commandpb.FinishDatabase) error {
	known := t.State.Databases()
	if known.ByID[model.DatabaseID(c.Id)].Name != model.UnfinishedName(c.Name) {
		return model.ErrNoDatabase
	}
	if err := known.checkVacant(c.Name); err != nil {
		return err
	}
	settings := model.CopySettings(c.Settings, c.Name, c.Name)
	if c.ForeignKeys != "" {
		settings[model.ForeignKeysSetting(c.Name)] = c.ForeignKeys
	}
	if len(settings) > 0 {
		if err := model.CheckSettingChanges(settings); err != nil {
			return model.Refuse(err)
		}
		if err := t.storeSettings(settings); err != nil {
			return err
		}
	}
	return t.changeCatalog("UPDATE _rsqld_databases SET name = ? WHERE id = ?", c.Name, int64(c.Id))
}

// dropDatabase removes a database from the catalog. Its users and settings are removed too, so that they do not apply
// to the next database of that name. The Set deletes the file.
func (t *Tables) dropDatabase(c *commandpb.DropDatabase) error {
	d, exists := t.State.Databases().ByID[model.DatabaseID(c.Id)]
	switch {
	case !exists, c.Name != "" && c.Name != d.Name:
		return model.ErrNoDatabase
	case d.ID == model.DefaultID:
		return model.Refuse(errors.New("the database default cannot be dropped: drop its tables instead"))
	}
	for _, sql := range []string{
		"DELETE FROM _rsqld_user_tokens WHERE user IN (SELECT name FROM _rsqld_users WHERE bound_to = ?)",
		"DELETE FROM _rsqld_users WHERE bound_to = ?",
		"DELETE FROM _rsqld_databases WHERE name = ?",
	} {
		if err := t.changeCatalog(sql, d.Name); err != nil {
			return err
		}
	}
	for _, name := range append(model.SettingsOf(d.Name), model.OriginSetting(d.Name)) {
		if t.State.DatabaseSettings[name] == "" {
			continue
		}
		if err := t.storeSettings(map[string]string{name: ""}); err != nil {
			return err
		}
	}
	return nil
}

// CheckReset returns an error unless a database can be reset. s is the state of default.
func (s *State) CheckReset(id model.DatabaseID) error {
	if _, exists := s.Databases().ByID[id]; !exists || id == model.DefaultID {
		return model.ErrNoDatabase
	}
	return nil
}

// limitDatabase changes the maximum size of a database, also to less than its size.
func (t *Tables) limitDatabase(c *commandpb.LimitDatabase) error {
	if _, exists := t.State.Databases().ByID[model.DatabaseID(c.Id)]; !exists {
		return model.ErrNoDatabase
	}
	if err := t.checkMaxSize(c.MaxBytes); err != nil {
		return model.Refuse(err)
	}
	return t.changeCatalog("UPDATE _rsqld_databases SET max_bytes = ? WHERE id = ?", c.MaxBytes, int64(c.Id))
}

// bindUser restricts a new user to a database.
func (t *Tables) bindUser(u *commandpb.User) error {
	if _, exists := t.State.Databases().ByName[u.Database]; !exists {
		return fmt.Errorf("database %.70q: %w", u.Database, model.ErrNoDatabase)
	}
	return t.changeCatalog("UPDATE _rsqld_users SET bound_to = ? WHERE name = ?", u.Database, u.Name)
}

// checkSettingDatabases returns an error if a setting belongs to a database that does not exist. s is the state of
// default.
func (s *State) checkSettingDatabases(values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		database, ok := model.DatabaseOfSetting(name)
		if _, exists := s.Databases().ByName[database]; ok && !exists {
			return fmt.Errorf("setting %q: there is no database %q: `rsqld database list` shows the names",
				name, database)
		}
	}
	return nil
}

// limitsOf returns the settings that apply in a database. s is the state of default.
func (s *State) limitsOf(id model.DatabaseID) model.Settings {
	if len(s.DatabaseSettings) == 0 {
		return s.Limits
	}
	return model.SettingsIn(s.Databases().ByID[id].Name, s.Limits, s.Settings, s.DatabaseSettings)
}
