package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/raft/wal"
)

// recorded is a file system that records its operations, and fails one of them.
type recorded struct {
	wal.Files
	failing string
	done    []string
}

func (r *recorded) do(operation string, f func() error) error {
	r.done = append(r.done, operation)
	if operation == r.failing {
		return syscall.EIO
	}
	return f()
}

func (r *recorded) Open(name string, flag int) (wal.File, error) {
	file := recordedFile{in: r}
	err := r.do("open", func() (err error) {
		file.File, err = r.Files.Open(name, flag)
		return err
	})
	return file, err
}

func (r *recorded) Rename(old, name string) error {
	return r.do("rename", func() error { return r.Files.Rename(old, name) })
}

type recordedFile struct {
	wal.File
	in *recorded
}

func (f recordedFile) WriteAt(b []byte, offset int64) (n int, err error) {
	err = f.in.do("write", func() (err error) {
		n, err = f.File.WriteAt(b, offset)
		return err
	})
	return n, err
}

func (f recordedFile) Sync() error { return f.in.do("sync", f.File.Sync) }

func (f recordedFile) Close() error {
	err := f.File.Close()
	return f.in.do("close", func() error { return err })
}

// The content is synced before it gets the name, and a failure of any operation leaves the old content.
func TestReplace(t *testing.T) {
	order := []string{"open", "write", "sync", "close", "rename"}
	for _, failing := range append([]string{""}, order...) {
		path := filepath.Join(t.TempDir(), "file")
		err := errors.Join(os.WriteFile(path, []byte("old"), 0o600), os.WriteFile(path+".new", []byte("of a crash"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		files, want, wantErr := &recorded{Files: wal.OS(), failing: failing}, "old", error(syscall.EIO)
		if failing == "" {
			want, wantErr = "new", nil
		}
		if err := Replace(files, path, []byte("new")); !errors.Is(err, wantErr) {
			t.Errorf("failing %q: %v", failing, err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("failing %q: the file contains %q, want %q: %v", failing, got, want, err)
		}
		if failing == "" && !slices.Equal(files.done, order) {
			t.Errorf("the operations are %v, want %v", files.done, order)
		}
	}
}
