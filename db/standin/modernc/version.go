package sqlite

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/rsqld/rsqld/db/standin"
)

// versionVariable names the version of the real driver that the program had before its move.
const versionVariable = "RSQLD_MODERNC_VERSION"

// ownVersion is the one that rsqld's module requires. Go raises any lower requirement of the program to it.
var ownVersion = standin.Version{1, 64, 0}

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

// fitToVersion removes the keys that a version ignores. An unknown version obeys all.
func fitToVersion(name *standin.Name, v standin.Version) {
	for _, k := range laterKeys {
		switch {
		case v.Before(k.since, 0):
			name.Ignore(k.key)
		case v == standin.Version{} && hasEffect(name, k.key):
			warnOfVersion("the DSN parameter "+k.key+" is obeyed", "ignores it before", k.since)
		}
	}
	if v.Before(55, 0) {
		name.Ignore("_busy_timeout", "_timeout")
	}
	name.Traits.LazyPrepare = v.Before(41, 0)
}

// warned contains the choices that warnOfVersion has logged.
var warned sync.Map

// warnOfVersion logs a choice once. It was made for an unknown version, and the real driver has changed in 1.minor.0.
func warnOfVersion(choice, difference string, minor int) {
	if _, isLogged := warned.LoadOrStore(choice, true); !isLogged {
		slog.Warn(fmt.Sprintf("rsqld: %s, but modernc.org/sqlite %s v1.%d.0: set %s to the version in the program's "+
			"go.mod before the move to rsqld, or to v1.61.1 to keep the present behaviour",
			choice, difference, minor, versionVariable))
	}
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
