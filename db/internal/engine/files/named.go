package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft/wal"
)

// The files of named databases are below the directory of default. They have IDs as names, so no name of a database
// becomes a path:
//
//	<dir>/databases/<family>/position   the entry up to which all files are durable, see type ledger
//	<dir>/databases/<family>/<id>/      the generations of a database, like those of default
//	<dir>/databases/changes/<id>/       its recorded changes
//
// The generation of default names the family. So the one rename that makes a generation the current one replaces all
// databases.
const (
	databasesName = "databases"
	positionName  = "position"
)

// Named locates the files of one family.
type Named struct {
	// root is the generation of default.
	root Generation
}

func (g Generation) Named() Named { return Named{g} }

func nameOf(id model.DatabaseID) string { return strconv.FormatUint(uint64(id), 10) }

func (f Named) Top() string          { return filepath.Join(f.root.Dir, databasesName) }
func (f Named) dir() string          { return filepath.Join(f.Top(), strconv.Itoa(f.root.Family)) }
func (f Named) PositionFile() string { return filepath.Join(f.dir(), positionName) }

func (f Named) ChangesDir(id model.DatabaseID) string {
	return filepath.Join(f.Top(), ChangesName, nameOf(id))
}

// First returns the first generation of a named database.
func (f Named) First(id model.DatabaseID) Generation {
	dir := filepath.Join(f.dir(), nameOf(id))
	return Generation{Dir: dir, Number: firstNumber, Version: f.root.Version, Guard: f.root.Guard, Fuse: f.root.Fuse}
}

// Find returns the current generation of a database, which may be default. A missing file is damage, never an empty
// database. So is one that has diverged.
func (f Named) Find(id model.DatabaseID) (Generation, error) {
	dir := f.First(id).Dir
	if id == model.DefaultID {
		dir = f.root.Dir
	}
	g, isNew, err := FindGeneration(dir)
	g.Number, g.Version, g.Guard, g.Fuse = max(g.Number, firstNumber), f.root.Version, f.root.Guard, f.root.Fuse
	switch other := g.CheckDir(); {
	case other != nil: // what another directory lacks is no damage
		return g, other
	case err == nil && isNew, errors.Is(err, fs.ErrNotExist):
		return g, model.Damagef("the database in %s is missing", dir)
	case err != nil && !errors.As(err, new(*fs.PathError)):
		return g, model.Damagef("%v", err)
	case err == nil:
		return g, g.checkMark()
	}
	return g, err
}

// Begin creates the empty directory of the family.
func (f Named) Begin() error {
	if err := f.root.removeTree(f.dir()); err != nil {
		return err
	}
	if err := os.MkdirAll(f.dir(), directoryPerm); err != nil {
		return err
	}
	return errors.Join(wal.OS().SyncDir(f.Top()), wal.OS().SyncDir(f.root.Dir))
}

// Remove deletes the files of a database.
func (f Named) Remove(id model.DatabaseID) error {
	return errors.Join(f.First(id).RemoveAll(), f.root.removeTree(f.ChangesDir(id)))
}

// RemoveOthers deletes other families, and the files of databases that are not in a position. Without a position it
// deletes all. At a start, SetAsideUnknown must precede it.
func (f Named) RemoveOthers(l *SetPosition) error {
	if l == nil {
		return f.root.removeTree(f.Top())
	}
	isListed := func(id model.DatabaseID) bool {
		_, has := l.Chains[id]
		return has
	}
	return errors.Join(
		f.removeNumbered(f.Top(), func(family uint64) bool { return family == uint64(f.root.Family) }),
		f.removeNumbered(f.dir(), func(id uint64) bool { return isListed(model.DatabaseID(id)) }),
		f.RemoveChanges(isListed),
	)
}

// RemoveChanges deletes the recorded changes of the databases that keep does not accept.
func (f Named) RemoveChanges(keep func(model.DatabaseID) bool) error {
	dir := filepath.Join(f.Top(), ChangesName)
	return f.removeNumbered(dir, func(id uint64) bool { return keep(model.DatabaseID(id)) })
}

// removeNumbered deletes the entries of a directory whose names are numbers that keep does not accept.
func (f Named) removeNumbered(dir string, keep func(uint64) bool) error {
	return eachNumbered(dir, func(number uint64, path string) error {
		if keep(number) {
			return nil
		}
		return f.root.removeTree(path)
	})
}

// eachNumbered calls visit with the entries of a directory whose names are numbers, also after an error.
func eachNumbered(dir string, visit func(number uint64, path string) error) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if number, other := strconv.ParseUint(entry.Name(), 10, 64); other == nil {
			err = errors.Join(err, visit(number, filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

// eachStored calls visit with each named database of a directory that is not open.
func (f Named) eachStored(visit func(model.DatabaseID, Generation) error) error {
	l, err := f.ReadPosition()
	if errors.Is(err, fs.ErrNotExist) {
		return nil // OpenSet reports it if default has a catalog
	} else if err != nil {
		return err
	}
	for _, id := range l.IDs()[1:] {
		g, err := f.Find(id)
		if err == nil {
			err = visit(id, g)
		}
		if err != nil {
			return fmt.Errorf("database %d: %w", id, err)
		}
	}
	return nil
}

// copyFamily copies the named databases of another generation of default, if there are any, to a new family of g.
func (g *Generation) copyFamily(source Generation) error {
	l, err := source.Named().ReadPosition()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	g.Family = g.Number
	target := g.Named()
	err = target.Begin()
	if err == nil {
		err = source.Named().eachStored(func(id model.DatabaseID, named Generation) error {
			return target.First(id).copyFrom(named)
		})
	}
	if err == nil {
		err = target.WritePosition(wal.OS(), l)
	}
	if err != nil {
		return errors.Join(err, g.removeTree(target.dir()))
	}
	return nil
}
