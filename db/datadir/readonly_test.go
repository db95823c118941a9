package datadir

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

// A read-only directory is locked too, and writes reach only a copy, which Close removes.
func TestCopyOfReadOnlyDirectory(t *testing.T) {
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	original := d.File("db", "file")
	err = errors.Join(os.Mkdir(d.File("db"), 0o700), os.WriteFile(original, []byte("a"), 0o400), d.Close())
	if err == nil {
		d, err = lockToRead(d.Path)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := d.useCopies([]string{"db", "missing"}); err != nil {
		t.Fatal(err)
	}
	other, err := os.Open(d.File("LOCK"))
	if err := errors.Join(err, LockFile(other), other.Close()); !errors.Is(err, ErrInUse) {
		t.Errorf("a second lock: %v", err)
	}
	copied := d.File("db", "file")
	before, err := os.ReadFile(copied)
	if err := errors.Join(err, os.WriteFile(copied, []byte("b"), 0o600), d.Close()); err != nil {
		t.Fatal(err)
	}
	if after, err := os.ReadFile(original); string(before) != "a" || string(after) != "a" {
		t.Errorf("the copy had %q, and the original has %q, %v", before, after, err)
	}
	if _, err := os.Stat(copied); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy remains: %v", err)
	}
}
