package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The name of a setting of one database is its kind, a dot, and the name of the database.
// It is a row of _rsqld_settings like the others, and is deleted with its database.

// settingLongJobs is the kind of setting that exempts the bound users of a database from Set.Confines: on or off (default).
const settingLongJobs = "sql.long_jobs"

// databaseSettingKinds are the kinds of settings of one database. All are on or off.
var databaseSettingKinds = []string{SettingForeignKeys, settingLongJobs}

// SettingsOf returns the names of all settings that a database can have.
func SettingsOf(database string) (names []string) {
	for _, kind := range databaseSettingKinds {
		names = append(names, kind+"."+database)
	}
	return names
}

// ForeignKeysSetting returns the name of the setting that overrides SettingForeignKeys in a database.
func ForeignKeysSetting(database string) string { return SettingForeignKeys + "." + database }

// databaseOfSetting returns the database to which a setting belongs. ok is false for a setting of the cluster.
func databaseOfSetting(name string) (database string, ok bool) {
	for _, prefix := range SettingsOf("") {
		if database, ok := strings.CutPrefix(name, prefix); ok {
			return database, true
		}
	}
	return "", false
}

// splitSettings separates the settings of the cluster from those of single databases.
func splitSettings(values map[string]string) (ofCluster, ofDatabases map[string]string) {
	ofCluster, ofDatabases = make(map[string]string), make(map[string]string)
	for name, value := range values {
		if _, ok := databaseOfSetting(name); ok {
			ofDatabases[name] = value
		} else {
			ofCluster[name] = value
		}
	}
	return ofCluster, ofDatabases
}

// CheckSettingChanges is CheckSettings for a running cluster, which also has settings of single databases. It does not check
// that these databases exist.
func CheckSettingChanges(values map[string]string) error {
	ofCluster, ofDatabases := splitSettings(values)
	for _, name := range slices.Sorted(maps.Keys(ofDatabases)) {
		if _, err := parseSwitch(cmp.Or(ofDatabases[name], "on")); err != nil {
			return fmt.Errorf("setting %q: %w", name, err)
		}
	}
	return CheckSettings(ofCluster)
}

// checkSettingDatabases returns an error if a setting belongs to a database that does not exist. s is the state of default.
func (s *state) checkSettingDatabases(values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		database, ok := databaseOfSetting(name)
		if _, exists := s.databases().byName[database]; ok && !exists {
			return fmt.Errorf("setting %q: there is no database %q: `rsqld database list` shows the names", name, database)
		}
	}
	return nil
}

// limitsOf returns the settings that apply in a database. s is the state of default.
func (s *state) limitsOf(id DatabaseID) settings {
	own := s.databaseSettings[ForeignKeysSetting(s.databases().byID[id].Name)]
	limits := s.limits
	limits.foreignKeys = cmp.Or(own, s.settings[SettingForeignKeys]) == "on"
	return limits
}

// DatabaseSettings returns the settings of single databases that are set. Only the engine of default has them.
func (e *Engine) DatabaseSettings() map[string]string {
	return maps.Clone(e.committed.Load().databaseSettings)
}
