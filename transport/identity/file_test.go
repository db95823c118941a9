package identity

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestFailedDirectorySync proves that the error of a directory sync is the only one in the result, because the temporary
// file no longer exists.
func TestFailedDirectorySync(t *testing.T) {
	path, failure := filepath.Join(t.TempDir(), "key"), errors.New("the disk failed")
	err := write(path, []byte("secret"), 0o600, func(string) error { return failure })
	if want := "writing " + path + ": the disk failed"; !errors.Is(err, failure) || err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}

// TestFailedRename proves that a failed write leaves no temporary file.
func TestFailedRename(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "key")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := WriteSecret(path, []byte("secret")); err == nil {
		t.Error("a file replaced a directory")
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory contains %v, error %v; want only key", entries, err)
	}
}
