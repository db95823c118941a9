package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/userfile"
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

// Directory returns a Store whose objects are files. A relative path does not follow changes of the working directory.
func Directory(path string) Store {
	d := directory{root: filepath.Clean(path), given: filepath.Clean(path)}
	if root, err := userfile.Abs(path); err == nil { // otherwise each operation reports what is wrong
		d.root = root
	}
	if other := userfile.Misread(path); other != "" && hasArchive(other) && !hasArchive(d.root) {
		d.root = other
	}
	return d
}

// hasArchive reports whether a directory has the log or a snapshot of some cluster and epoch.
func hasArchive(dir string) bool {
	logs, _ := fs.Glob(os.DirFS(dir), "*/*/log") // the patterns are valid
	snapshots, _ := fs.Glob(os.DirFS(dir), "*/*/snapshot")
	isOfCluster := func(name string) bool { return strings.HasPrefix(strings.TrimLeft(name, "0123456789abcdef"), "/") }
	return slices.ContainsFunc(append(logs, snapshots...), isOfCluster)
}

type directory struct{ root, given string }

// String returns the address of the store.
func (d directory) String() string {
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(d.given)}).String()
}

// partial begins the names of incomplete files.
const partial = ".partial-"

// lostAndFound is a directory of the file system. Only root can read it.
const lostAndFound = "lost+found"

func (d directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// checkMissing returns err, unless it says that path does not exist and the cause is a symbolic link without a target. Objects may
// exist behind such a link, so the error for it does not wrap [fs.ErrNotExist]. To a refusal it adds its usual cause.
func checkMissing(path string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w (only their owner can use the files, so all nodes need the same numeric user id)", err)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, missing := os.Stat(path); !errors.Is(missing, fs.ErrNotExist) {
			break
		}
		if target, notLink := os.Readlink(path); notLink == nil {
			return fmt.Errorf("%s is a symbolic link to %s, which does not exist: mount or create it", path, target)
		}
	}
	return err
}

// stat is like os.Stat, with the error of checkMissing.
func stat(path string) (fs.FileInfo, error) {
	info, err := os.Stat(path)
	return info, checkMissing(path, err)
}

func (d directory) Put(_ context.Context, name string, content []byte) error {
	path := d.path(name)
	if _, err := stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := filepath.Dir(path)
	if err := durable.MkdirAll(wal.OS(), dir); err != nil {
		return err
	}
	temporary := filepath.Join(dir, partial+rand.Text()) // several nodes may store the same object
	if err := durable.ReplaceThrough(wal.OS(), temporary, path, content); err != nil {
		if _, missing := os.Lstat(temporary); missing != nil {
			return err
		}
		return errors.Join(err, os.Remove(temporary))
	}
	for ; ; dir = filepath.Dir(dir) { // another node may just have created the directories
		if err := wal.OS().SyncDir(dir); err != nil || dir == d.root || dir == filepath.Dir(dir) {
			return err
		}
	}
}

func (d directory) Get(_ context.Context, name string) ([]byte, error) {
	content, err := os.ReadFile(d.path(name))
	return content, checkMissing(d.path(name), err)
}

// List follows symbolic links, as Put and Get do.
func (d directory) List(ctx context.Context, prefix string) ([]Object, error) {
	return d.list(ctx, strings.TrimSuffix(prefix, "/"), nil)
}

// list returns the object with a name, or the objects below it. above contains the directories that lead to it.
func (d directory) list(ctx context.Context, name string, above []fs.FileInfo) (found []Object, err error) {
	info, err := stat(d.path(name))
	switch {
	case errors.Is(err, fs.ErrNotExist): // nothing was stored there yet, or it was deleted meanwhile
		return nil, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return []Object{{name, info.Size()}}, nil
	case slices.ContainsFunc(above, func(dir fs.FileInfo) bool { return os.SameFile(dir, info) }): // a link forms a cycle
		return nil, nil
	}
	entries, err := os.ReadDir(d.path(name))
	if err = checkMissing(d.path(name), err); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Name() == lostAndFound || strings.HasPrefix(entry.Name(), partial) {
			continue
		}
		below, err := d.list(ctx, path.Join(name, entry.Name()), append(above, info))
		if err != nil {
			return nil, err
		}
		found = append(found, below...)
	}
	return found, ctx.Err()
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := checkMissing(d.path(name), os.Remove(d.path(name))); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
