package restorefile

import (
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// mostNamed is the number of definitions that one warning names.
const mostNamed = 50

// warnLocalTime names the definitions with a date modifier that depends on the time zone. The zone of the application
// decides whether they fail, so the zone of this process does not matter.
func (r *Restorable) warnLocalTime(objects []schemaRow) {
	var names []string
	for _, o := range objects {
		if usesLocalTime(o.sql) {
			names = append(names, fmt.Sprintf("%s %q", o.kind, o.name))
		}
	}
	if len(names) > mostNamed {
		names = append(names[:mostNamed], fmt.Sprintf("and %d more", len(names)-mostNamed))
	}
	if names != nil {
		r.warn("the date modifiers 'localtime' and 'utc' fail here outside UTC, even in a default or a trigger: "+
			"run the application and its node or proxy with TZ=UTC, or remove them from the %s",
			strings.Join(names, ", "))
	}
}

// usesLocalTime reports whether a definition passes such a modifier to a function for dates. The value 'UTC' of a
// column for time zones does not count.
func usesLocalTime(definition string) bool {
	s, previous := sqltext.NewScanner(definition), ""
	var calls []bool // whether each open parenthesis belongs to a function for dates
	for t := s.Next(); t.Kind != sqltext.End; previous, t = t.Text, s.Next() {
		switch text, last := sqltext.FoldName(t.Text), len(calls)-1; {
		case text == "(":
			calls = append(calls, dateFunctions[sqltext.FoldName(previous)])
		case last < 0:
		case text == ")":
			calls = calls[:last]
		case calls[last] && previous == "," && zoneModifiers[text]:
			return true
		}
	}
	return false
}

var (
	dateFunctions = map[string]bool{
		"date": true, "time": true, "datetime": true, "julianday": true, "unixepoch": true, "strftime": true,
	}
	// zoneModifiers also has the strings in double quotes that old schemas use.
	zoneModifiers = map[string]bool{`'localtime'`: true, `'utc'`: true, `"localtime"`: true, `"utc"`: true}
)
