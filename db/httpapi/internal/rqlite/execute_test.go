package rqlite

import (
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// A client can tell a conflict from a lock that was not granted.
func TestConflictText(t *testing.T) {
	x := &execution{call: new(call)}
	for code, want := range map[int]string{5: "database is locked", 517: "database is locked (SQLITE_BUSY_SNAPSHOT)"} {
		if got := x.text(&driver.Error{Class: driver.ClassBusy, Code: 5, ExtendedCode: code, Message: "database is locked"}); got != want {
			t.Errorf("code %d is %q, want %q", code, got, want)
		}
	}
}
