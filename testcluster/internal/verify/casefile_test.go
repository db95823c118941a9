//go:build verify

package verify

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
)

// scriptCase is a user's script. testdata/cases/README.md describes the files.
type scriptCase struct {
	name, script string
	// The script succeeds with the releases from since to until, and with those from again to last.
	since, until, again, last version
	// mayGrow permits further lines and further last columns.
	mayGrow bool
	change  change
}

var caseHeader = regexp.MustCompile(`^(\S+) since (\S+)(?: until (\S+)(?: again (\S+)(?: until (\S+))?)?)?$`)

func readCases(t *testing.T) (cases []scriptCase) {
	for _, path := range glob(t, "testdata/cases", "*.txt") {
		for _, text := range strings.Split("\n"+readFile(t, path), "\n== ")[1:] {
			c, err := parseCase(text)
			if err != nil {
				t.Fatalf("%s: %v", path, err)
			}
			c.name = strings.TrimSuffix(filepath.Base(path), ".txt") + "-" + c.name
			cases = append(cases, c)
		}
	}
	return cases
}

func parseCase(text string) (c scriptCase, err error) {
	header, body, _ := strings.Cut(text, "\n")
	match := caseHeader.FindStringSubmatch(header)
	if match == nil {
		return c, fmt.Errorf("%q is not `NAME since VERSION [until VERSION [again VERSION [until VERSION]]]`", header)
	}
	since, sinceErr := parseVersion(match[2])
	until, untilErr := parseVersion(cmp.Or(match[3], db.Version))
	again, againErr := parseVersion(cmp.Or(match[4], db.Version))
	last, lastErr := parseVersion(cmp.Or(match[5], db.Version))
	if err := errors.Join(sinceErr, untilErr, againErr, lastErr); err != nil {
		return c, err
	}
	c = scriptCase{name: match[1], since: since, until: until, again: again, last: last}
	for line := range strings.SplitSeq(body, "\n") {
		switch note, isNote := strings.CutPrefix(line, "-- "); {
		case !isNote:
			c.script += line + "\n"
		case note == "may grow":
			c.mayGrow = true
		case strings.HasPrefix(note, "harmless"):
			return c, fmt.Errorf("the case %s is a program, so no difference is harmless", c.name)
		default:
			if c.change, err = parseChange(note); err != nil {
				return c, err
			}
		}
	}
	if since > until || strings.TrimSpace(c.script) == "" {
		return c, fmt.Errorf("the case %s tests nothing", c.name)
	}
	return c, nil
}

// isOfferedBy reports whether the script succeeds with a release.
func (c scriptCase) isOfferedBy(v version) bool {
	return c.since <= v && v <= c.until || c.again <= v && v <= c.last
}

// compare returns the difference between the output of the checkout and that of a release.
func (c scriptCase) compare(got, want string) error {
	if got == want {
		return nil
	}
	if !c.mayGrow {
		return fmt.Errorf("it prints\n%.1000s\ninstead of\n%.1000s", got, want)
	}
	missing := strings.Split(want, "\n")
	for line := range strings.SplitSeq(got, "\n") {
		if len(missing) > 0 && strings.HasPrefix(line+",", missing[0]+",") {
			missing = missing[1:]
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the line %q is missing in\n%.1000s", missing[0], got)
	}
	return nil
}

func TestCompareOutput(t *testing.T) {
	const want = "a,b\n1,2\n"
	for got, hasGrown := range map[string]bool{
		"a,b,c\n1,2,3\n": true, "a,b\n0,0\n1,2\n": true,
		"a,b\n1,23\n": false, "a,c,b\n1,2\n": false, "1,2\na,b\n": false, "a,b\n": false, "": false,
	} {
		if err := (scriptCase{mayGrow: true}).compare(got, want); (err == nil) != hasGrown {
			t.Errorf("%q in a case that may grow: %v", got, err)
		}
		if (scriptCase{}).compare(got, want) == nil {
			t.Errorf("%q counts as %q", got, want)
		}
	}
}
