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
	return Generation{Dir: filepath.Join(f.dir(), nameOf(id)), Number: firstNumber, Version: f.root.Version}
}

// Find returns the current generation of a database, which may be default. A missing file is damage, never an empty
// database. So is one that has diverged.
func (f Named) Find(id model.DatabaseID) (Generation, error) {
	dir := f.First(id).Dir
	if id == model.DefaultID {
		dir = f.root.Dir
	}
	g, isNew, err := FindGeneration(dir)
	g.Number, g.Version = max(g.Number, firstNumber), f.root.Version
	switch {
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
	if err := errors.Join(RemoveTree(f.dir()), os.MkdirAll(f.dir(), directoryPerm)); err != nil {
		return err
	}
	return errors.Join(wal.OS().SyncDir(f.Top()), wal.OS().SyncDir(f.root.Dir))
}

// Remove deletes the files of a database.
func (f Named) Remove(id model.DatabaseID) error {
	return errors.Join(RemoveTree(f.First(id).Dir), RemoveTree(f.ChangesDir(id)))
}

// RemoveOthers deletes other families, and the files of databases that are not in a position. Without a position it
// deletes all.
func (f Named) RemoveOthers(l *SetPosition) error {
	if l == nil {
		return RemoveTree(f.Top())
	}
	isListed := func(id model.DatabaseID) bool {
		_, has := l.Chains[id]
		return has
	}
	return errors.Join(
		removeNumbered(f.Top(), func(family uint64) bool { return family == uint64(f.root.Family) }),
		removeNumbered(f.dir(), isListed),
		f.RemoveChanges(isListed),
	)
}

// RemoveChanges deletes the recorded changes of the databases that keep does not accept.
func (f Named) RemoveChanges(keep func(model.DatabaseID) bool) error {
	return removeNumbered(filepath.Join(f.Top(), ChangesName), keep)
}

// removeNumbered deletes the entries of a directory whose names are numbers that keep does not accept.
func removeNumbered[N ~uint64](dir string, keep func(N) bool) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if number, other := strconv.ParseUint(entry.Name(), 10, 64); other == nil && !keep(N(number)) {
			err = errors.Join(err, RemoveTree(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

func RemoveTree(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("removing %s, which is not in use: %w", dir, err)
	}
	return nil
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
		return errors.Join(err, RemoveTree(target.dir()))
	}
	return nil
}
