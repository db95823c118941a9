package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The name of a setting of one database is its kind, a dot, and the name of the database.
// It is a row of _rsqld_settings like the others, and is deleted with its database.

// SettingLongJobs is the kind of setting that exempts the bound users of a database from Set.Confines: on or off.
// The default is on with the rule RehearsedWrites.
const SettingLongJobs = "sql.long_jobs"

// databaseSettingKinds are the kinds of settings of one database. All are on or off.
var databaseSettingKinds = []string{SettingForeignKeys, SettingLongJobs}

// SettingsOf returns the names of the settings that change how a database behaves.
func SettingsOf(database string) (names []string) {
	for _, kind := range databaseSettingKinds {
		names = append(names, kind+"."+database)
	}
	return names
}

// ForeignKeysSetting returns the name of the setting that overrides SettingForeignKeys in a database.
func ForeignKeysSetting(database string) string { return SettingForeignKeys + "." + database }

// OriginSetting returns the name of the setting in which a restore records where a database came from. Only clients
// interpret its value. It holds for one cluster, so neither a backup nor a copy contains it.
func OriginSetting(database string) string { return "restore.origin." + database }

// IsOriginSetting reports whether a name is a result of OriginSetting.
func IsOriginSetting(name string) bool { return strings.HasPrefix(name, OriginSetting("")) }

// maxOriginBytes bounds the value of an OriginSetting.
const maxOriginBytes = 128

// DatabaseOfSetting returns the database to which a setting belongs. ok is false for a setting of the cluster.
func DatabaseOfSetting(name string) (database string, ok bool) {
	for _, prefix := range append(SettingsOf(""), OriginSetting("")) {
		if database, ok := strings.CutPrefix(name, prefix); ok {
			return database, true
		}
	}
	return "", false
}

// SplitSettings separates the settings of the cluster from those of single databases.
func SplitSettings(values map[string]string) (ofCluster, ofDatabases map[string]string) {
	ofCluster, ofDatabases = make(map[string]string), make(map[string]string)
	for name, value := range values {
		if _, ok := DatabaseOfSetting(name); ok {
			ofDatabases[name] = value
		} else {
			ofCluster[name] = value
		}
	}
	return ofCluster, ofDatabases
}

// CheckSettingChanges is CheckSettings for a running cluster, which also has settings of single databases. It does not
// check that these databases exist.
func CheckSettingChanges(values map[string]string) error {
	ofCluster, ofDatabases := SplitSettings(values)
	for _, name := range slices.Sorted(maps.Keys(ofDatabases)) {
		if IsOriginSetting(name) {
			if len(ofDatabases[name]) > maxOriginBytes {
				return fmt.Errorf("setting %q: the value has more than %d bytes", name, maxOriginBytes)
			}
			continue
		}
		if _, err := parseSwitch(cmp.Or(ofDatabases[name], "on")); err != nil {
			return fmt.Errorf("setting %q: %w", name, err)
		}
	}
	return CheckSettings(ofCluster)
}
