package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/rsqld/rsqld/db/command/commandpb"
)

// The archive has the restore key of each authority before its first snapshot, soon after a rotation, and after it was emptied.
func TestRestoreKeys(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u, authority := newTestUploader(n), "first"
	u.config.RestoreKey = func() ([]byte, []byte) { return []byte(authority), []byte("key of " + authority) }
	has := func(name string) {
		t.Helper()
		if key, err := ReadRestoreKey(t.Context(), u.config.Store, []byte(name)); err != nil || string(key) != "key of "+name {
			t.Errorf("%s: %q, %v", name, key, err)
		}
	}
	n.archive(u)
	has("first")
	if _, err := ReadRestoreKey(t.Context(), u.config.Store, []byte("second")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown authority: %v", err)
	}
	authority = "second"
	n.do(u.keeper.step)
	has("first")
	has("second")
	clear(u.config.Store.(memory))
	n.run("insert into t(b) values ('x')")
	n.archive(u)
	has("second")
}

// A copy is created when it gets its name. An abandoned one is no event.
func TestEventsOfCopies(t *testing.T) {
	t.Parallel()
	n, u, _ := withDatabases(t, 0)
	for _, name := range []string{"kept", "abandoned"} {
		unfinished := creation(name)
		unfinished.GetCreateDatabase().Unfinished = true
		n.apply(unfinished)
		n.do(u.shipper.step)
	}
	all := n.Default().State().Databases().All
	abandoned, kept := all[1], all[2]
	n.apply(drop(abandoned.Name, abandoned.ID))
	n.apply(&commandpb.Command{Body: &commandpb.Command_FinishDatabase{
		FinishDatabase: &commandpb.FinishDatabase{Id: uint64(kept.ID), Name: "kept"}}})
	n.do(u.shipper.step)
	events, err := historyOf(t, u).Events(t.Context(), u.config.Store)
	if err != nil || len(events) != 1 {
		t.Fatal(events, err)
	}
	if e := events[0]; fmt.Sprint(e.Name, e.Database, e.Index, e.Drop) != fmt.Sprint("kept", kept.ID, len(n.log), false) {
		t.Error(e)
	}
}
