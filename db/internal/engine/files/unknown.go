package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft/wal"
)

// A start deletes the files that the pointers and the position do not name. These small files may be wrong, for example
// if they are from another disk. So the start first moves away all that no drop, replacement or crash explains:
//
//	<dir>/unknown/<time>-<what>/   the generations of a database, or one generation
//
// The node never deletes or uses them.
const unknownName = "unknown"

// maxAhead is the greatest distance from the current generation to an unfinished one: the upload in a snapshot.
const maxAhead = 3

// SetAsideGenerations moves away the generations of default that are too new to be its unfinished successors.
func (g Generation) SetAsideGenerations() error {
	return g.Named().setAsideGenerations(g, model.DefaultDatabase)
}

func (f Named) setAsideGenerations(g Generation, what string) error {
	return eachNumbered(g.Dir, func(number uint64, path string) error {
		if number <= uint64(g.Number+maxAhead) {
			return nil
		}
		return f.setAside(path, fmt.Sprintf("%s-generation-%d", what, number))
	})
}

// SetAsideUnknown moves away the named databases that RemoveOthers would delete without an explanation. root is the
// state of default, and l the position or nil.
func (f Named) SetAsideUnknown(root *system.State, l *SetPosition) error {
	return eachNumbered(f.Top(), func(family uint64, dir string) error {
		// A family has the number of the generation that came with it.
		isOwn, current := family == uint64(f.root.Family), uint64(f.root.Number)
		if !isOwn && family != current && family <= current+maxAhead {
			return nil
		}
		return eachNumbered(dir, func(number uint64, path string) error {
			id, what := model.DatabaseID(number), fmt.Sprint("database-", number)
			if !isOwn {
				return f.setAside(path, what)
			}
			if d, has := root.Databases().ByID[id]; has {
				what += "-" + d.Name
			}
			if _, _, _, isListed := l.PlaceOf(id); !isListed {
				if f.isLeftover(id, root, l) {
					return nil
				}
				return f.setAside(path, what)
			}
			g, err := f.Find(id)
			if err != nil {
				return nil // the database has an outage, and nothing of it is deleted now
			}
			return f.setAsideGenerations(g, what)
		})
	})
}

// isLeftover reports whether a database that is not in the position was dropped, or was being created during a crash.
func (f Named) isLeftover(id model.DatabaseID, root *system.State, l *SetPosition) bool {
	applied, position := uint64(root.Base.Applied.Index), uint64(root.Base.Applied.Index)
	if l != nil {
		position = uint64(l.Base.Applied.Index)
	}
	// An ID is the index of the creation. The position is stored before that entry, and default is synced after a drop.
	_, exists := root.Databases().ByID[id]
	isNext, isDropped := uint64(id) == position+1, root.HasCatalog() && !exists && uint64(id) <= applied
	if !isNext && !isDropped {
		return false
	}
	held, err := HoldFile(f, id)
	if err != nil {
		return model.Damaged(err) // it was created or removed in part
	}
	// The numbers may fit by chance, so the file must agree.
	end := uint64(held.State.Base.Applied.Index)
	fits := isNext && end == uint64(id) || isDropped && end < applied
	return held.Close() == nil && fits && held.State.Cluster == root.Cluster
}

// setAside durably moves a directory to a new name in the directory of unknown files.
func (f Named) setAside(path, what string) error {
	dir := filepath.Join(f.root.Dir, unknownName)
	first := filepath.Join(dir, time.Now().UTC().Format("20060102T150405Z-")+what)
	target := first
	for number := 2; ; number++ {
		if _, err := os.Lstat(target); err != nil { // the rename reports other errors than a free name
			break
		}
		target = first + "." + strconv.Itoa(number)
	}
	err := f.root.CheckDir()
	if err == nil {
		err = os.MkdirAll(dir, directoryPerm)
	}
	if err == nil {
		err = errors.Join(wal.OS().SyncDir(f.root.Dir), os.Rename(path, target))
	}
	if err == nil {
		err = errors.Join(wal.OS().SyncDir(dir), wal.OS().SyncDir(filepath.Dir(path)))
	}
	if err != nil {
		return fmt.Errorf("setting aside %s, which this node cannot explain: %w", path, err)
	}
	return nil
}

// Unknown is a directory that a start has set aside.
type Unknown struct {
	Path string
	// File is the database in it, or empty if there is none.
	File string
}

// ListUnknown returns what was set aside in the directory of default.
func ListUnknown(dir string) (all []Unknown, _ error) {
	entries, err := os.ReadDir(filepath.Join(dir, unknownName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("searching for databases that were set aside: %w", err)
	}
	for _, entry := range entries {
		u := Unknown{Path: filepath.Join(dir, unknownName, entry.Name())}
		g, _, _ := FindGeneration(u.Path) // without a usable pointer, it is the first one
		for _, file := range []string{g.File(), filepath.Join(u.Path, FileName)} {
			if _, err := os.Stat(file); err == nil {
				u.File = file
			}
		}
		all = append(all, u)
	}
	return all, nil
}
