package db

import "github.com/rsqld/rsqld/db/internal/engine/model"

// SettingHelp describes a setting of the cluster: its name, default, values and meaning.
type SettingHelp = model.SettingHelp

// DescribeSettings returns all settings, in the order of the manual.
func DescribeSettings() []SettingHelp { return model.DescribeSettings() }

// SettingsOf returns the names of the settings that change how one database behaves.
func SettingsOf(database string) []string { return model.SettingsOf(database) }

// CheckDatabaseName returns an error if no database can have the name.
func CheckDatabaseName(name string) error { return model.CheckDatabaseName(name) }
