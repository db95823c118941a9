package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

// The archive has the restore key of each authority before its first snapshot, after a rotation, and after it was emptied.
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

// withoutRestoreKeys is a Store that fails to store restore keys.
type withoutRestoreKeys struct{ Store }

func (s withoutRestoreKeys) Put(ctx context.Context, name string, content []byte) error {
	if strings.HasPrefix(name, restoreKeys) {
		return fs.ErrPermission
	}
	return s.Store.Put(ctx, name, content)
}

// An entry may contain a token of the newest authority, so a leader that ends at any moment must have stored the key first.
func TestRestoreKeyPrecedesEntries(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	first := newTestUploader(n)
	n.archive(first)
	n.run("insert into t(b) values ('x')")
	rotated := first.config
	rotated.RestoreKey = func() ([]byte, []byte) { return []byte("second"), []byte("key") }
	failing := rotated
	failing.Store = withoutRestoreKeys{rotated.Store}
	err := NewUploader(failing).Flush(t.Context())
	if _, last := historyOf(t, first).run(); !errors.Is(err, fs.ErrPermission) || last > first.Status().Archived {
		t.Errorf("without the key, the archive ends with entry %d: %v", last, err)
	}
	n.do(NewUploader(rotated).Flush)
	if key, err := ReadRestoreKey(t.Context(), rotated.Store, []byte("second")); err != nil || string(key) != "key" {
		t.Errorf("after the last upload: %q, %v", key, err)
	}
}

// An authority outlives the key that encrypts the archive. Each process has a restore key of its own.
func TestRestoreKeyFollowsArchiveKey(t *testing.T) {
	t.Parallel()
	n, a, old, next := newNode(t), newSealedArchive(t), newKey(t), newKey(t)
	authority := []byte("first")
	lead := func(process string, store Store) {
		n.run("insert into t(b) values ('x')")
		n.archive(NewUploader(Config{Store: store, Source: n, Cluster: "c", Epoch: "0",
			RestoreKey: func() ([]byte, []byte) { return authority, []byte(process) }}))
	}
	lead("before", a.with(old))
	_, err := ReadRestoreKey(t.Context(), a.with(next), authority)
	a.refuses(err, "needs the key")
	lead("after", a.with(next, old))
	for want, store := range map[string]Store{"before": a.with(old), "after": a.with(next)} {
		if key, err := ReadRestoreKey(t.Context(), store, authority); err != nil || string(key) != want {
			t.Errorf("%s the change: %q, %v", want, key, err)
		}
		a.must(checkRestoreKeys(t.Context(), store))
	}
}

// A check names a damaged restore key, and a restore uses another one.
func TestDamagedRestoreKey(t *testing.T) {
	t.Parallel()
	n, authority := newNode(t), []byte("first")
	u := newTestUploader(n)
	u.config.RestoreKey = func() ([]byte, []byte) { return authority, []byte("key") }
	n.archive(u)
	r, damaged := Restorer{Store: u.config.Store, Dir: t.TempDir()}, restoreKeyDir(authority)+"0"
	n.do(r.Check)
	u.config.Store.(memory)[damaged] = []byte("garbage")
	if err := r.Check(t.Context()); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), damaged) {
		t.Errorf("the check: %v", err)
	}
	if key, err := ReadRestoreKey(t.Context(), r.Store, authority); err != nil || string(key) != "key" {
		t.Errorf("the other key: %q, %v", key, err)
	}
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
