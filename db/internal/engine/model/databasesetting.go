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

// sessionDefaults are the settings of the cluster that a database can override.
var sessionDefaults = slices.DeleteFunc(slices.Clone(allSettings), func(s setting) bool { return s.perDatabase == 0 })

// defaultOfSetting returns the default that a setting of one database overrides.
func defaultOfSetting(name string) (_ setting, ok bool) {
	for _, d := range sessionDefaults {
		if strings.HasPrefix(name, d.name+".") {
			return d, true
		}
	}
	return setting{}, false
}

// SettingsOf returns the names of the settings that change how a database behaves, always in the same order.
func SettingsOf(database string) (names []string) {
	for _, d := range sessionDefaults {
		names = append(names, d.name+"."+database)
	}
	return names
}

// CopySettings returns the settings that the database from has among values, under the name of the database to.
func CopySettings(values map[string]string, from, to string) map[string]string {
	copied := make(map[string]string)
	for _, d := range sessionDefaults {
		if value := values[d.name+"."+from]; value != "" {
			copied[d.name+"."+to] = value
		}
	}
	return copied
}

// SettingsIn returns s with the defaults of the sessions of a database. The values have passed CheckSettingChanges.
func SettingsIn(database string, s Settings, ofCluster, ofDatabases map[string]string) Settings {
	table := s.table()
	for _, d := range sessionDefaults {
		value := cmp.Or(ofDatabases[d.name+"."+database], ofCluster[d.name], d.initialIn(s.Version))
		_ = table.parse(d.name, value) // it is valid
	}
	return s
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
	table := new(Settings).table()
	for _, name := range slices.Sorted(maps.Keys(ofDatabases)) {
		if IsOriginSetting(name) {
			if len(ofDatabases[name]) > maxOriginBytes {
				return fmt.Errorf("setting %q: the value has more than %d bytes", name, maxOriginBytes)
			}
			continue
		}
		d, _ := defaultOfSetting(name)
		if err := table.parse(d.name, cmp.Or(ofDatabases[name], d.initial)); err != nil {
			return fmt.Errorf("setting %q: %w", name, err)
		}
	}
	return CheckSettings(ofCluster)
}
