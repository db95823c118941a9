package model

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/size"
)

// sizeSettings are the settings whose values are numbers of bytes.
var sizeSettings = []string{
	SettingMaxBytes, SettingLightBytes, SettingMaxValue, SettingMaxResult, SettingMaxStatement,
	SettingDatabaseBytes,
}

// optionalLimits are the settings that bound a long write only if they are set.
var optionalLimits = []string{SettingMaxRows, SettingMaxSteps, SettingMaxBytes}

// SettingsInBytes returns a copy of settings in which sizes such as 1GiB are plain numbers, and a limit that is off
// is empty. Commands must contain this form, which all execution versions read.
func SettingsInBytes(values map[string]string) (map[string]string, error) {
	plain := maps.Clone(values)
	for _, name := range optionalLimits {
		if plain[name] == "off" {
			plain[name] = ""
		}
	}
	for _, name := range sizeSettings {
		if value := plain[name]; value != "" && value != SettingDefaults[name] {
			bytes, err := size.Parse(value)
			if err != nil {
				return nil, fmt.Errorf("setting %q: %w", name, err)
			}
			plain[name] = strconv.FormatInt(bytes, 10)
		}
	}
	return plain, nil
}

// MarkUnsetLimits replaces the values of the optional limits that are not set by "off", as users write it.
func MarkUnsetLimits(values map[string]string, s Settings) {
	for name, isSet := range map[string]bool{
		SettingMaxRows: s.MaxRowsSet, SettingMaxSteps: s.MaxStepsSet, SettingMaxBytes: s.MaxBytesSet,
	} {
		if !isSet {
			values[name] = "off"
		}
	}
}
