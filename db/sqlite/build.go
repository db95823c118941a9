package sqlite

import (
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/rsqld/rsqld/db/internal/regex"
	"github.com/rsqld/rsqld/db/internal/ucd"
)

// An application that embeds a node chooses its own Go, and may raise the modules that contain SQLite. This file checks
// what the results of entries need of them, and names them in errors.

// testedSQLite is the SQLite of the execution versions. Another one may choose other plans, and so write other rows.
const testedSQLite = "3.54.1"

// testedGo is the newest Go that is known to pass testStandardLibrary.
const testedGo = "go1.27.5"

// testedModules are the versions in go.mod.
var testedModules = [...]debug.Module{
	{Path: "modernc.org/sqlite", Version: "v1.64.0"},
	{Path: "modernc.org/libc", Version: "v1.80.1"},
}

// DescribeBuild names what can make this program compute other results than another build of the same release, with the
// remedy for each module that was changed.
func DescribeBuild() string {
	info, _ := debug.ReadBuildInfo()
	return describeBuild(info)
}

func describeBuild(info *debug.BuildInfo) string {
	text := fmt.Sprintf("this program was built by %s for %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if info == nil {
		return text
	}
	for _, s := range info.Settings {
		if s.Key == "GO"+strings.ToUpper(runtime.GOARCH) {
			text += fmt.Sprintf(" (%s=%s)", s.Key, s.Value)
		}
	}
	for _, m := range info.Deps {
		version := m.Version
		if m.Replace != nil {
			version = m.Replace.Version
		}
		for _, tested := range testedModules {
			if m.Path == tested.Path && version != tested.Version {
				text += fmt.Sprintf(", with %s %s (run `go mod edit -replace %[1]s=%[1]s@%[3]s` and `go mod tidy`)",
					m.Path, version, tested.Version)
			}
		}
	}
	return text
}

// testVersion refuses a module modernc.org/sqlite that brings another SQLite.
func (l *Library) testVersion() error {
	if l.Revision == newest.Revision && l.Version != testedSQLite {
		return fmt.Errorf("rsqld needs SQLite %s, because %s could write other rows", testedSQLite, l.Version)
	}
	return nil
}

// testStandardLibrary checks the random numbers, and how the parser of regular expressions merges their elements.
func testStandardLibrary(c *Conn, _ *Clock) error {
	c.SeedChaCha8([2]uint64{1, 2}, 3)
	_, size, err := regex.Compile(`^(abc|abd|a[x-z]+|[Kk]m|b|c|)(?i:ab|AC){2,3}(?:x*)*(?:\d\d|\d.)$`, ucd.Unicode15)
	if err == nil && size != 32 {
		err = fmt.Errorf("a regular expression has %d elements", size)
	}
	if err := errors.Join(err, c.expect("SELECT hex(substr(randomblob(2000), -8))", "5DA3DD1DF0BD53D6")); err != nil {
		return fmt.Errorf("%w: build with GOTOOLCHAIN=%s", err, testedGo)
	}
	return nil
}
