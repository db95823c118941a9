package previous_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/deploy/program/previous"
)

// The previous SQLite has all properties on which deterministic execution depends, beside the newest one in one process.
func TestSelfTest(t *testing.T) {
	v := previous.Version()
	if err := v.Library.SelfTest(); err != nil {
		t.Error(err)
	}
	if err := sqlite.Newest.SelfTest(); err != nil {
		t.Error(err)
	}
	if v.Library.Version == sqlite.Newest.Version || v.Library.Fingerprint() == sqlite.Newest.Fingerprint() || v.Number != 1 {
		t.Errorf("version %d has SQLite %s, and version %d has %s", v.Number, v.Library.Version, engine.NewestVersion, sqlite.Newest.Version)
	}
}

// table.go is generated from the table of the newest SQLite.
func TestTable(t *testing.T) {
	before, err := os.ReadFile("table.go")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "generate", ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if after, err := os.ReadFile("table.go"); err != nil || string(after) != string(before) {
		t.Errorf("table.go is older than db/sqlite/newest.go: commit what go generate has written (%v)", err)
	}
}
