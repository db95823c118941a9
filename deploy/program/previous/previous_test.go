package previous_test

import (
	"testing"

	"github.com/rsqld/rsqld/db"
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
		t.Errorf("version %d has SQLite %s, and version %d has %s", v.Number, v.Library.Version, db.NewestExecution, sqlite.Newest.Version)
	}
}
