package durable

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/raft/wal"
)

// The kernel reports a loss to only one of two syncs, which may be the slower one.
func TestSuccessDoesNotOvertakeFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, release, outcomes := NewFuse(), make(chan error), make(chan error)
		go func() { outcomes <- f.Sync("a", func() error { return <-release }) }()
		synctest.Wait()
		go func() { outcomes <- f.Sync("a", func() error { return nil }) }()
		synctest.Wait()
		if err := f.Sync("b", func() error { return nil }); err != nil {
			t.Error(err)
		}
		release <- syscall.EIO
		for range 2 {
			if err := <-outcomes; !errors.Is(err, ErrSyncFailed) || !errors.Is(err, syscall.EIO) {
				t.Errorf("a sync returns %v", err)
			}
		}
		<-f.Tripped()
	})
}

func TestTrippedFuseChangesNoFile(t *testing.T) {
	f, dir := NewFuse(), t.TempDir()
	files, path := f.Files(wal.OS()), filepath.Join(dir, "a")
	if files.SyncDir(path) == nil || f.Err() != nil {
		t.Fatalf("a missing directory is synced, or has tripped the fuse: %v", f.Err())
	}
	if err := Replace(files, path, nil); err != nil {
		t.Fatal(err)
	}
	want := f.Trip(path, syscall.EIO)
	for i, err := range []error{
		Replace(files, path, nil), files.Rename(path, path+"b"), files.Remove(path), files.SyncDir(dir),
	} {
		if err != want {
			t.Errorf("operation %d returns %v", i, err)
		}
	}
}
