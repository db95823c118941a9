package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestArchiveRestoreKilled kills a restore before it has read the last object of an archive. The same command continues, and reads
// only this object.
func TestArchiveRestoreKilled(t *testing.T) {
	long(t)
	t.Parallel()
	root := t.TempDir()
	store := "file://" + root
	n := New(t, "n1", "--archive", store).Start()
	for range 3 {
		n.Exec("create table if not exists t(a integer primary key, b)", "insert into t(b) values (random()), (random())")
		archivedBy(t, n, store)
	}
	const query = "select count(*) || ' ' || total(b) from t"
	want := n.Value(query)
	n.Kill()

	entries, _ := filepath.Glob(filepath.Join(root, "*", "*", "log", "*")) // the pattern is valid
	last := entries[len(entries)-1]
	content, err := os.ReadFile(last)
	if err = errors.Join(err, os.Remove(last), syscall.Mkfifo(last, 0o600)); err != nil { // the restore waits for a writer
		t.Fatal(err)
	}
	work, file := t.TempDir(), filepath.Join(t.TempDir(), "restored.sqlite")
	args := []string{"archive", "restore", store, "--work", work, "-o", file}
	restore := exec.Command(Binary, args...)
	if err := restore.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, "the restore to read the last object", func(context.Context) error {
		pipe, err := os.OpenFile(last, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err == nil {
			err = errors.Join(restore.Process.Kill(), pipe.Close())
		}
		return err
	})
	_ = restore.Wait() // it was killed

	others, _ := filepath.Glob(filepath.Join(root, "*", "*", "snapshot", "*", "*"))
	for _, path := range append(others, entries[:len(entries)-1]...) {
		err = errors.Join(err, os.Truncate(path, 0)) // reading it again would fail
	}
	if err = errors.Join(err, os.Remove(last), os.WriteFile(last, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, code := Run(t, "", args...); code != 0 {
		t.Fatalf("the second restore exits with %d: %s", code, out)
	}
	left, err := os.ReadDir(work)
	if got := fileRows(t, file, query); strings.Join(got, "") != want || err != nil || len(left) != 0 {
		t.Errorf("the restored file has %v, want %v; %v remains of the temporary files, %v", got, want, left, err)
	}
}
