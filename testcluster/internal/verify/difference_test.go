//go:build verify

package verify

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// version is the position of a release in release.All. The checkout follows the last one.
type version int

func parseVersion(number string) (version, error) {
	if i := slices.IndexFunc(release.All, func(r release.Release) bool { return r.Version == number }); i >= 0 {
		return version(i), nil
	}
	if number == db.Version {
		return version(len(release.All)), nil
	}
	return 0, fmt.Errorf("there is no release %s", number)
}

func versionOf(r release.Release) version { return version(slices.Index(release.All, r)) }

// change is the recorded reason why the checkout differs from all releases before a version. The zero value permits no
// difference.
type change struct {
	in   version
	text string
}

// changeLine matches a change. The reason of a correction names the wrong result. A known break is a broken promise.
// A harmless change fails a test that demands more than a program could need.
var changeLine = regexp.MustCompile(`^(?:corrected|known break|harmless) in (\S+): \S`)

func parseChange(line string) (change, error) {
	match := changeLine.FindStringSubmatch(line)
	if match == nil {
		return change{}, fmt.Errorf("%q is not `corrected in VERSION: WHY` or `known break in VERSION: WHY`", line)
	}
	in, err := parseVersion(match[1])
	return change{in, line}, err
}

// judge fails the test unless a difference from a release and its reason are both present, or both absent.
func (c change) judge(t *testing.T, old release.Release, difference error) {
	t.Helper()
	switch applies := versionOf(old) < c.in; {
	case difference != nil && applies:
		t.Log(c.text)
	case difference != nil:
		t.Errorf("this worked with %s; repair it, or record the wrong result that it corrects: %v", old.Version, difference)
	case applies:
		t.Errorf("nothing differs from %s: remove the reason %q", old.Version, c.text)
	}
}
