package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// The files of named databases are below the directory of default. They have IDs as names, so no name of a database becomes a path:
//
//	<dir>/databases/<family>/position   the entry up to which all files are durable, see type ledger
//	<dir>/databases/<family>/<id>/      the generations of a database, like those of default
//	<dir>/databases/changes/<id>/       its recorded changes
//
// The generation of default names the family. So the one rename that makes a generation the current one replaces all databases.
const (
	databasesName = "databases"
	positionName  = "position"
)

// namedFiles locates the files of one family.
type namedFiles struct {
	// root is the generation of default.
	root generation
}

func (g generation) namedFiles() namedFiles { return namedFiles{g} }

func (id DatabaseID) fileName() string { return strconv.FormatUint(uint64(id), 10) }

func (f namedFiles) top() string      { return filepath.Join(f.root.dir, databasesName) }
func (f namedFiles) dir() string      { return filepath.Join(f.top(), strconv.Itoa(f.root.family)) }
func (f namedFiles) position() string { return filepath.Join(f.dir(), positionName) }

func (f namedFiles) changesDir(id DatabaseID) string {
	return filepath.Join(f.top(), changesName, id.fileName())
}

// first returns the first generation of a named database.
func (f namedFiles) first(id DatabaseID) generation {
	return generation{dir: filepath.Join(f.dir(), id.fileName()), number: firstNumber, version: f.root.version}
}

// faultIn returns Config.Fault for the files of a generation. All databases have the same base names, so named ones report paths.
func (e *Engine) faultIn(g generation) sqlite.FaultFunc {
	fault := e.config.Fault
	if fault == nil || g.dir == e.config.Dir {
		return fault
	}
	return func(op sqlite.FaultOp, file string, offset int64, n int) int {
		if file != "" {
			file = filepath.Join(g.path(), file)
		}
		return fault(op, file, offset, n)
	}
}

// find returns the current generation of a database, which may be default. A missing file is damage, never an empty database.
func (f namedFiles) find(id DatabaseID) (generation, error) {
	dir := f.first(id).dir
	if id == DefaultID {
		dir = f.root.dir
	}
	g, isNew, err := findGeneration(dir)
	g.number, g.version = max(g.number, firstNumber), f.root.version
	switch {
	case err == nil && isNew, errors.Is(err, fs.ErrNotExist):
		return g, damagef("the database in %s is missing", dir)
	case err != nil && !errors.As(err, new(*fs.PathError)):
		return g, damagef("%v", err)
	}
	return g, err
}

// begin creates the empty directory of the family.
func (f namedFiles) begin() error {
	if err := errors.Join(removeTree(f.dir()), os.MkdirAll(f.dir(), directoryPerm)); err != nil {
		return err
	}
	return errors.Join(wal.OS().SyncDir(f.top()), wal.OS().SyncDir(f.root.dir))
}

// remove deletes the files of a database.
func (f namedFiles) remove(id DatabaseID) error {
	return errors.Join(removeTree(f.first(id).dir), removeTree(f.changesDir(id)))
}

// removeOthers deletes other families, and the files of databases that are not in a ledger. Without a ledger it deletes all.
func (f namedFiles) removeOthers(l *ledger) error {
	if l == nil {
		return removeTree(f.top())
	}
	hasMark := func(id DatabaseID) bool {
		_, has := l.marks[id]
		return has
	}
	return errors.Join(
		removeNumbered(f.top(), func(family uint64) bool { return family == uint64(f.root.family) }),
		removeNumbered(f.dir(), hasMark),
		f.removeChanges(hasMark),
	)
}

// removeChanges deletes the recorded changes of the databases that keep does not accept.
func (f namedFiles) removeChanges(keep func(DatabaseID) bool) error {
	return removeNumbered(filepath.Join(f.top(), changesName), keep)
}

// removeNumbered deletes the entries of a directory whose names are numbers that keep does not accept.
func removeNumbered[N ~uint64](dir string, keep func(N) bool) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if number, other := strconv.ParseUint(entry.Name(), 10, 64); other == nil && !keep(N(number)) {
			err = errors.Join(err, removeTree(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

func removeTree(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("removing %s, which is not in use: %w", dir, err)
	}
	return nil
}

// eachStored calls visit with each named database of a directory that is not open.
func (f namedFiles) eachStored(visit func(DatabaseID, generation) error) error {
	l, err := f.readLedger()
	if errors.Is(err, fs.ErrNotExist) {
		return nil // OpenSet reports it if default has a catalog
	} else if err != nil {
		return err
	}
	for _, id := range l.ids()[1:] {
		g, err := f.find(id)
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
func (g *generation) copyFamily(source generation) error {
	l, err := source.namedFiles().readLedger()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	g.family = g.number
	target := g.namedFiles()
	if err = target.begin(); err == nil {
		err = source.namedFiles().eachStored(func(id DatabaseID, named generation) error { return target.first(id).copyFrom(named) })
	}
	if err == nil {
		err = target.writeLedger(wal.OS(), l)
	}
	if err != nil {
		return errors.Join(err, removeTree(target.dir()))
	}
	return nil
}
