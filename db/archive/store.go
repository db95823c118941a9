package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/raft/wal"
)

// Store contains objects. An object never changes, because its name identifies its content. The methods may be called
// concurrently.
type Store interface {
	// Put stores an object, unless an object with this name exists.
	Put(ctx context.Context, name string, content []byte) error
	// Get returns the content of an object. If there is none, the error wraps [fs.ErrNotExist].
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the objects whose names begin with prefix, which is empty or ends with a slash, sorted by name.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete removes an object. It succeeds if there is none.
	Delete(ctx context.Context, name string) error
}

// Object describes an object of a Store.
type Object struct {
	Name string // with slashes
	Size int64
}

// Directory returns a Store whose objects are files.
func Directory(path string) Store { return directory{filepath.Clean(path)} }

type directory struct{ root string }

// partial begins the names of incomplete files.
const partial = ".partial-"

func (d directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d directory) Put(_ context.Context, name string, content []byte) error {
	path := d.path(name)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, partial)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	for ; ; dir = filepath.Dir(dir) { // the directories may be new too
		if err := wal.OS().SyncDir(dir); err != nil || dir == d.root || dir == filepath.Dir(dir) {
			return err
		}
	}
}

func (d directory) Get(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

func (d directory) List(ctx context.Context, prefix string) (found []Object, err error) {
	err = filepath.WalkDir(d.path(prefix), func(path string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist): // nothing was stored there yet, or it was deleted meanwhile
			return nil
		case entry != nil && entry.Name() == "lost+found": // of the file system; only root can read it
			return fs.SkipDir
		case err != nil || entry.IsDir():
			return errors.Join(err, ctx.Err())
		case strings.HasPrefix(entry.Name(), partial):
			return nil
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was deleted after its directory was read
		}
		if err != nil {
			return fmt.Errorf("listing the archive: %w", err)
		}
		name, err := filepath.Rel(d.root, path)
		found = append(found, Object{filepath.ToSlash(name), info.Size()})
		return err
	})
	return found, err
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
