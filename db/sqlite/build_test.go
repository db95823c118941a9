package sqlite

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite/internal/hook"
)

func TestTestedModules(t *testing.T) {
	required, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range testedModules {
		if !strings.Contains(string(required), m.Path+" "+m.Version) {
			t.Errorf("go.mod does not require %s %s: update testedModules", m.Path, m.Version)
		}
	}
}

func TestRaisedModuleIsNamed(t *testing.T) {
	got := describeBuild(&debug.BuildInfo{Deps: []*debug.Module{
		{Path: "modernc.org/sqlite", Version: "v1.99.0"},
		{Path: "modernc.org/libc", Version: "v1.99.0", Replace: &testedModules[1]},
	}})
	remedy := "v1.99.0 (run `go mod edit -replace modernc.org/sqlite=modernc.org/sqlite@" + testedModules[0].Version
	if !strings.Contains(got, remedy) || strings.Contains(got, "libc") {
		t.Errorf("got %q", got)
	}
}

func TestOtherSQLiteIsRefused(t *testing.T) {
	raised := newest
	raised.Version = "3.99.0"
	if err := newLibrary(raised, hook.Newest).SelfTest(); err == nil || !strings.Contains(err.Error(), "3.99.0") {
		t.Errorf("got %v", err)
	}
}
