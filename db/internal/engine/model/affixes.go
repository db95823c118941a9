package model

import (
	"regexp"
	"strings"
)

var asideAffixes = regexp.MustCompile(`^(_|old|te?mp|temporary|backup|bak)+\d*$`)

// MovesAside reports whether a table gets a folded name that shows the beginning of a rebuild. Under PRAGMA
// legacy_alter_table and default keys, references do not follow it then. A change needs a new rule.
func MovesAside(from, to string) bool { return HasAffixes(to, from, asideAffixes) }

// HasAffixes reports whether a name consists of a base and affixes.
func HasAffixes(name, base string, affixes *regexp.Regexp) bool {
	for _, at := range []int{strings.Index(name, base), strings.LastIndex(name, base)} {
		if at >= 0 && affixes.MatchString(name[:at]+name[at+len(base):]) {
			return true
		}
	}
	return false
}
