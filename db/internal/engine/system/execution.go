package system

import (
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// checkReturn returns a refusal if the database contains something that an earlier execution version does not have.
func (t *Tables) checkReturn(version uint32) error {
	if t.State.HasCatalog() && !model.NamedDatabases.In(version) {
		return model.Refuse(fmt.Errorf("execution version %d cannot open a cluster that has had named databases: "+
			"back up each database, and restore it in a cluster of that version", version))
	}
	if slices.ContainsFunc(t.State.Databases().All, model.Database.IsUnfinished) &&
		!model.UnfinishedDatabases.In(version) {
		return model.Refuse(errors.New("a database is being copied: try again afterwards"))
	}
	const settings = "SELECT name, value FROM _rsqld_settings ORDER BY name"
	return model.Query(t.Conn, settings, func(stmt *sqlite.Stmt) error {
		name := stmt.ColumnText(0)
		if name == predecessorsRow && !model.Predecessors.In(version) {
			return model.Refuse(fmt.Errorf("execution version %d cannot keep the tokens of another cluster: "+
				"replace them first, see `rsqld ca rotate`", version))
		}
		if r, what := model.RuleOfSetting(name, stmt.ColumnText(1)); !r.In(version) && !model.IsOriginSetting(name) {
			return model.Refuse(fmt.Errorf("execution version %d does not have the setting %s: "+
				"reset it first with `rsqld set %s=`", version, what, name))
		}
		return nil
	})
}

// setExecution changes the execution version after the entry. To go back also disables automatic upgrades.
func (t *Tables) setExecution(s *commandpb.SetExecution) error {
	current, next := t.State.Execution, model.ExecutionOf(s.Execution)
	switch {
	case current.Version == 0:
		return model.ErrNotBootstrapped
	case !current.Precedes(next):
		return model.Refuse(fmt.Errorf("execution version %d cannot follow version %d", next.Version, current.Version))
	case next.Version < current.Version:
		if err := t.checkReturn(next.Version); err != nil {
			return err
		}
		if err := t.storeSettings(t.State.settingsOfReturn(next.Version)); err != nil {
			return err
		}
	case next.Version == uint32(model.UniformLike):
		if err := t.retireLikeBlobs(); err != nil {
			return err
		}
	}
	return t.storeExecution(next)
}

// retireLikeBlobs deletes the setting that the rule UniformLike ends. It refuses that while the setting is off, because
// statements would silently match more rows.
func (t *Tables) retireLikeBlobs() error {
	if names := t.State.SkippingBlobs(); names != nil {
		return model.Refuse(fmt.Errorf("the setting %s is off: reset it first with `rsqld set %[1]s=`", names[0]))
	}
	resets := make(map[string]string)
	for _, settings := range []map[string]string{t.State.Settings, t.State.DatabaseSettings} {
		for name := range settings {
			if model.IsLikeBlobs(name) {
				resets[name] = ""
			}
		}
	}
	return t.storeSettings(resets)
}

// SkippingBlobs returns the sorted names of the settings with which LIKE and GLOB skip blobs.
func (s *State) SkippingBlobs() (names []string) {
	for _, settings := range []map[string]string{s.Settings, s.DatabaseSettings} {
		for name, value := range settings {
			if model.SkipsBlobs(name, value) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// hasRetired reports whether the execution version in use no longer has a setting.
func (s *State) hasRetired(name string) bool {
	return model.UniformLike.In(s.Execution.Version) && model.IsLikeBlobs(name)
}

// settingsOfReturn returns the changes of settings with which the cluster goes back to a version. No operator has set
// the origins of databases, so they are deleted instead of preventing the return.
func (s *State) settingsOfReturn(version uint32) map[string]string {
	changes := map[string]string{model.SettingUpgrade: model.UpgradeManual}
	for name := range s.DatabaseSettings {
		if model.IsOriginSetting(name) && !model.RecordedOrigins.In(version) {
			changes[name] = ""
		}
	}
	return changes
}

// storeExecution stores the version of the following entries. The batch ends with this entry, and the engine opens the
// file anew.
func (t *Tables) storeExecution(next model.Execution) error {
	t.State.Unsettled, t.State.Execution = true, next
	return model.Exec(t.Conn, "UPDATE _rsqld_meta SET execution = ?, fingerprint = ?", int64(next.Version),
		next.Fingerprint[:])
}
