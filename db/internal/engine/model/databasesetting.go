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

// A sessionDefault is a setting of the cluster that a database can override.
type sessionDefault struct {
	kind string
	// since is the rule with which a database can.
	since Rule
}

var sessionDefaults = []sessionDefault{
	{SettingForeignKeys, databaseSettings},
	{SettingLongJobs, databaseSettings},
	{SettingTransactions, SessionDefaults},
	{SettingRecursiveTriggers, SessionDefaults},
	{SettingLikeBlobs, SessionDefaults},
	{SettingQuotedStrings, SessionDefaults},
}

// defaultOfSetting returns the default that a setting of one database overrides.
func defaultOfSetting(name string) (_ sessionDefault, ok bool) {
	for _, d := range sessionDefaults {
		if strings.HasPrefix(name, d.kind+".") {
			return d, true
		}
	}
	return sessionDefault{}, false
}

// SettingsOf returns the names of the settings that change how a database behaves, always in the same order.
func SettingsOf(database string) (names []string) {
	for _, d := range sessionDefaults {
		names = append(names, d.kind+"."+database)
	}
	return names
}

// CopySettings returns the settings that the database from has among values, under the name of the database to.
func CopySettings(values map[string]string, from, to string) map[string]string {
	copied := make(map[string]string)
	for _, d := range sessionDefaults {
		if value := values[d.kind+"."+from]; value != "" {
			copied[d.kind+"."+to] = value
		}
	}
	return copied
}

// SettingsIn returns s with the defaults of the sessions of a database. The values have passed CheckSettingChanges.
func SettingsIn(database string, s Settings, ofCluster, ofDatabases map[string]string) Settings {
	for _, d := range sessionDefaults {
		value := cmp.Or(ofDatabases[d.kind+"."+database], ofCluster[d.kind], SettingDefaults[d.kind])
		_ = s.parse(d.kind, value) // it is valid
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
	for _, name := range slices.Sorted(maps.Keys(ofDatabases)) {
		if IsOriginSetting(name) {
			if len(ofDatabases[name]) > maxOriginBytes {
				return fmt.Errorf("setting %q: the value has more than %d bytes", name, maxOriginBytes)
			}
			continue
		}
		d, _ := defaultOfSetting(name)
		if err := new(Settings).parse(d.kind, cmp.Or(ofDatabases[name], SettingDefaults[d.kind])); err != nil {
			return fmt.Errorf("setting %q: %w", name, err)
		}
	}
	return CheckSettings(ofCluster)
}
