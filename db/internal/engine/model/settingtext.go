package model

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/size"
)

// Users write and read settings in more forms than commands contain.

// SettingsInBytes returns a copy of settings in which sizes such as 1GiB are plain numbers, days are hours, and a limit
// that is off is empty. Commands must contain this form, which all execution versions read.
func SettingsInBytes(values map[string]string) (_ map[string]string, err error) {
	plain := maps.Clone(values)
	for _, row := range allSettings {
		if text := plain[row.name]; text != "" && text != row.initial {
			if plain[row.name], err = row.plain(text); err != nil {
				return nil, fmt.Errorf("setting %q: %w", row.name, err)
			}
		}
	}
	return plain, nil
}

func (s setting) plain(text string) (string, error) {
	if s.isOptional && text == "off" {
		return "", nil
	}
	switch s.value.(type) {
	case byteSize:
		bytes, err := size.Parse(text)
		return strconv.FormatInt(bytes, 10), err
	case duration: // parse reports what is wrong with any other text
		digits, inDays := strings.CutSuffix(text, "d")
		if days, err := strconv.ParseUint(digits, 10, 16); inDays && err == nil && days > 0 {
			return fmt.Sprint(24*days, "h"), nil
		}
	}
	return text, nil
}

// MarkUnsetLimits replaces the values of the optional limits that are not set by "off", as users write it.
func MarkUnsetLimits(values map[string]string, s Settings) {
	for _, row := range s.table() {
		if row.isOptional && !*row.isSet {
			values[row.name] = "off"
		}
	}
}

// SettingHelp describes a setting for users.
type SettingHelp struct {
	Name, Default, Values, Meaning string
	// OfDatabase reports that Name ends with a placeholder for the name of a database.
	OfDatabase bool
}

// DescribeSettings returns all settings in the order of the manual.
func DescribeSettings() (all []SettingHelp) {
	for _, row := range allSettings {
		if IsLikeBlobs(row.name) {
			continue
		}
		if row.isOptional {
			row.initial, row.zero = "off", "off"
		}
		values := strings.TrimPrefix(row.zero+", "+row.value.String(), ", ")
		all = append(all, SettingHelp{row.name, row.initial, values, row.help, false})
		if row.perDatabase != 0 {
			all = append(all, SettingHelp{row.name + ".NAME", row.name, values, "the same for one database", true})
		}
	}
	return append(all, SettingHelp{OriginSetting("NAME"), "", "set by a restore",
		"the saved database from which one was restored, so that restore --all may replace it again", true})
}
