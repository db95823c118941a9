package sqlite

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/standin"
)

// versionVariable names the version of the real driver that the program had before its move.
const versionVariable = "RSQLD_MODERNC_VERSION"

// ownVersion is the one that rsqld's module requires. Go raises any lower requirement of the program to it.
var ownVersion = standin.Version{1, 61, 1}

// required is the version in the program's go.mod.
var required = standin.Required("modernc.org/sqlite")

// realVersion returns the version to imitate, which may be unknown.
func realVersion() (v standin.Version, err error) {
	if text := os.Getenv(versionVariable); text != "" {
		if v, err = standin.ParseVersion(text); err != nil {
			err = fmt.Errorf("%s: %w", versionVariable, err)
		}
	} else if required != ownVersion {
		v = required
	}
	return v, err
}

// laterKeys contains the keys that change results, and that versions before 1.since.0 ignore.
var laterKeys = []struct {
	key   string
	since int
}{
	{"_time_integer_format", 39}, {"_inttotime", 39}, {"_texttotime", 46}, {"_timezone", 48}, {"_dqs", 53},
	{"_foreign_keys", 55}, {"_fk", 55}, {"_query_only", 55},
}

// fitToVersion removes the keys that a version ignores. It fails if this matters and the version is unknown.
func fitToVersion(name *standin.Name, v standin.Version) error {
	for _, k := range laterKeys {
		switch {
		case v.Before(k.since, 0):
			name.Ignore(k.key)
		case v == standin.Version{} && hasEffect(name, k.key):
			return fmt.Errorf("modernc.org/sqlite ignores the DSN parameter %s before v1.%d.0, and this program's "+
				"version is unknown: set %s to the version in its go.mod before the move to rsqld, or to v1.61.1 to "+
				"obey the parameter as the stand-in of rsqld 0.3.0 does",
				k.key, k.since, versionVariable)
		}
	}
	if v.Before(55, 0) {
		name.Ignore("_busy_timeout", "_timeout")
	}
	name.Traits.LazyPrepare = v.Before(41, 0)
	return nil
}

// hasEffect reports whether a name may mean something else without a key.
func hasEffect(name *standin.Name, key string) bool {
	value, err := name.Switch(key)
	if err != nil { // it is no boolean
		return true
	}
	switch key {
	case "_dqs":
		return value == "off"
	case "_fk":
		key = "_foreign_keys"
	}
	return value != "" && (value == "on") != standin.TurnsOn(sortedPragmas(name), strings.TrimPrefix(key, "_"))
}

// sortedPragmas returns the values of the key _pragma in the order of their execution.
func sortedPragmas(name *standin.Name) []string {
	return slices.Sorted(slices.Values(name.All("_pragma")))
}
