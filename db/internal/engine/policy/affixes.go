package policy

import (
	"regexp"
	"strings"
)

var asideAffixes = regexp.MustCompile(`^(_|old|te?mp|temporary|backup|bak)+\d*$`)

// movesAside reports whether the execution versions 7 to 10 take a new folded name for the beginning of a rebuild.
func movesAside(from, to string) bool { return hasAffixes(to, from, asideAffixes) }

// hasAffixes reports whether a name consists of a base and affixes.
func hasAffixes(name, base string, affixes *regexp.Regexp) bool {
	for _, at := range []int{strings.Index(name, base), strings.LastIndex(name, base)} {
		if at >= 0 && affixes.MatchString(name[:at]+name[at+len(base):]) {
			return true
		}
	}
	return false
}
