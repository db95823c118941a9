package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// The directory of a database contains one or more generations of it and a pointer to the current one:
//
//	<dir>/current          the number of the current generation, as text
//	<dir>/<n>/main.sqlite  the database of a generation, with main.sqlite-wal while it is open
//	<dir>/<n>/family       the number of the directory of named databases that belongs to it; missing: 0
//
// A new generation (the first one, or one from a snapshot) is complete and durable before the pointer is changed. The
// pointer is replaced by a rename and a sync of the directory, so that after a crash either the old or the new
// generation is the current one.
const (
	CurrentName    = "current"
	FileName       = "main.sqlite"
	familyName     = "family"
	ChangesName    = "changes"
	firstNumber    = 1
	directoryPerm  = 0o700
	currentMaxSize = 32
)

// Generation is one generation of the database.
type Generation struct {
	Dir    string // contains all generations
	Number int
	// Version is the execution version of all connections to the file.
	Version model.Version
	// Family selects the files of the named databases, see named.go. A snapshot replaces them together with the
	// generation.
	Family int
	// Guard is asked before files are opened, created or removed. It may be nil.
	Guard Guard
	// Fuse runs the syncs of all connections. It is nil outside of an engine.
	Fuse *durable.Fuse
}

// Open opens a connection to the database of the generation.
func (g Generation) Open(o sqlite.Options) (*sqlite.Conn, error) {
	if err := g.CheckDir(); err != nil {
		return nil, err
	}
	if g.Fuse != nil {
		o.Fuse = g.Fuse
	}
	o.LocksOut = o.ReadOnly
	return sqlite.Open(g.File(), model.Options(g.Version, o))
}

func (g Generation) Name() string { return strconv.Itoa(g.Number) }
func (g Generation) Path() string { return filepath.Join(g.Dir, g.Name()) }
func (g Generation) File() string { return filepath.Join(g.Path(), FileName) }

// Size returns the size of the database file and its write-ahead log in bytes.
func (g Generation) Size() (size int64) { return DatabaseBytes(g.File()) }

// FindGeneration returns the current generation. If there is no pointer, isNew is true and g is the first generation,
// which may be missing or incomplete. The caller must then create it and call Commit.
func FindGeneration(dir string) (g Generation, isNew bool, err error) {
	g = Generation{Dir: dir, Number: firstNumber}
	text, err := readCurrent(filepath.Join(dir, CurrentName))
	switch {
	case err == nil:
		g.Number, err = parseCurrent(text)
		if err != nil {
			return g, false, fmt.Errorf("reading %s: %w", filepath.Join(dir, CurrentName), err)
		}
		if _, err := os.Stat(g.File()); err != nil {
			return g, false, fmt.Errorf("opening generation %d, which %s names: %w", g.Number, CurrentName, err)
		}
		err = g.readFamily()
		return g, false, err
	case !errors.Is(err, fs.ErrNotExist):
		return g, false, fmt.Errorf("reading which generation is in use: %w", err)
	}
	return g, true, g.checkFirst()
}

// readFamily sets g.family.
func (g *Generation) readFamily() error {
	path := filepath.Join(g.Path(), familyName)
	text, err := readCurrent(path)
	if err == nil {
		g.Family, err = parseCurrent(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// writeFamily stores g.family.
func (g Generation) writeFamily(files wal.Files) error {
	if g.Family == 0 {
		return nil
	}
	return durable.WriteAt(files, filepath.Join(g.Path(), familyName), os.O_CREATE|os.O_TRUNC,
		[]byte(strconv.Itoa(g.Family)+"\n"), 0)
}

// checkFirst returns an error if there are other generations than the first one: then the pointer was lost.
func (g Generation) checkFirst() error {
	entries, err := os.ReadDir(g.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("searching for a database: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() == databasesName { // a new default would have them deleted
			return fmt.Errorf("%s holds named databases and no file %q for the database default: restore that file",
				g.Dir, CurrentName)
		}
		if number, err := strconv.Atoi(entry.Name()); err == nil && number != firstNumber {
			return fmt.Errorf("%s holds generation %d and no file %q that says which one is in use: restore that file",
				g.Dir, number, CurrentName)
		}
	}
	return nil
}

func readCurrent(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text := make([]byte, currentMaxSize)
	n, err := file.Read(text)
	if err != nil && n == 0 {
		return "", fmt.Errorf("reading %s: %w", path, err)
	}
	return string(text[:n]), nil
}

func parseCurrent(text string) (int, error) {
	line, ended := strings.CutSuffix(text, "\n")
	number, err := strconv.Atoi(line)
	if !ended || err != nil || number < firstNumber {
		return 0, fmt.Errorf("%q is not the number of a generation on a line", text)
	}
	return number, nil
}

// Next returns the generation that a snapshot creates while g is in use.
func (g Generation) Next() Generation { return g.later(1) }

// Upload returns the generation that an uploaded file creates while g is in use.
func (g Generation) Upload() Generation { return g.later(2) }

func (g Generation) later(by int) Generation {
	g.Number += by
	return g
}

// Salvage moves the file of the next generation, which a crash left incomplete, to a path in the directory of
// snapshots, so that the received part is not transferred again.
func (g Generation) Salvage(path string) error {
	err := os.Rename(g.Next().File(), path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("salvaging generation %d, which was not finished: %w", g.Next().Number, err)
	}
	return nil
}

// RemoveOthers removes all generations but the current one: replaced and incomplete ones. It keeps the file of an
// upload.
func (g Generation) RemoveOthers(u system.Upload) error {
	entries, err := os.ReadDir(g.Dir)
	if err != nil {
		return fmt.Errorf("searching for old generations: %w", err)
	}
	for _, entry := range entries {
		number, err := strconv.Atoi(entry.Name())
		if err != nil || number == g.Number || u.First != 0 && number == g.Upload().Number {
			continue
		}
		if err := g.removeTree(filepath.Join(g.Dir, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (g Generation) Begin() error {
	if err := g.CheckDir(); err != nil {
		return err
	}
	if err := os.MkdirAll(g.Path(), directoryPerm); err != nil {
		return fmt.Errorf("creating generation %d: %w", g.Number, err)
	}
	return nil
}

// Commit makes the generation the current one. Its file must be complete and closed. When Commit returns, the file, its
// directory entry and the pointer are durable, so that the log that led to this state may be truncated.
func (g Generation) Commit(files wal.Files) error {
	err := g.CheckDir()
	if err == nil {
		err = SyncFile(files, g.File())
	}
	if err != nil {
		return fmt.Errorf("syncing generation %d: %w", g.Number, err)
	}
	return g.MakeCurrent(files)
}

// MakeCurrent is Commit for a file that is already durable. SQLite may have it open.
func (g Generation) MakeCurrent(files wal.Files) error {
	steps := []func() error{
		func() error { return g.writeFamily(files) },
		func() error { return files.SyncDir(g.Path()) },
		func() error { return files.SyncDir(g.Dir) },
		func() error { return g.writeCurrent(files) },
		// The generation is no longer a copy that the caller could discard.
		func() error { return g.Fuse.Trip(g.Dir, files.SyncDir(g.Dir)) },
		func() error { return g.Fuse.Trip(filepath.Dir(g.Dir), files.SyncDir(filepath.Dir(g.Dir))) },
	}
	for _, step := range steps {
		err := g.CheckDir()
		if err == nil {
			err = step()
		}
		if err != nil {
			return fmt.Errorf("making generation %d the one in use: %w", g.Number, err)
		}
	}
	return nil
}

// writeCurrent replaces the pointer. The change is durable after the next sync of the directory.
func (g Generation) writeCurrent(files wal.Files) error {
	return durable.Replace(files, filepath.Join(g.Dir, CurrentName), []byte(strconv.Itoa(g.Number)+"\n"))
}

// Duplicate replaces the databases in directory to by copies of those in directory from. None may be open. After a
// crash, directory to has either the old or the new ones.
func Duplicate(from, to string) error {
	source, isNew, err := FindGeneration(from)
	if err != nil {
		return err
	}
	if isNew {
		return fmt.Errorf("%s holds no database", from)
	}
	entries, err := os.ReadDir(to)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	target := Generation{Dir: to, Number: firstNumber}
	for _, entry := range entries {
		if number, err := strconv.Atoi(entry.Name()); err == nil {
			target.Number = max(target.Number, number+1)
		}
	}
	if err := target.copyFamily(source); err != nil {
		return err
	}
	return target.copyFrom(source) // the next Open removes the others
}

// DuplicateNamed is Duplicate for one named database. The next OpenSet checks the file, and Set.Repair adds the entries
// that it lacks.
func DuplicateNamed(from, to string, id model.DatabaseID) error {
	sourceRoot, _, err := FindGeneration(from)
	if err != nil {
		return err
	}
	targetRoot, _, err := FindGeneration(to)
	if err != nil {
		return err
	}
	source, err := sourceRoot.Named().Find(id)
	if err != nil {
		return err
	}
	old, err := targetRoot.Named().Find(id)
	if err != nil && !model.Damaged(err) {
		return err
	}
	if err := old.Next().Remove(); err != nil {
		return err
	}
	return old.Next().copyFrom(source)
}

// copyFrom copies the database of another generation and makes g the current generation.
func (g Generation) copyFrom(source Generation) error {
	err := g.Begin()
	if err == nil {
		err = CopyDatabase(source.File(), g.File())
	}
	if err == nil {
		err = SyncFile(wal.OS(), g.File()+"-wal")
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		err = copyUpload(source.Upload(), g.Upload())
	}
	if err != nil {
		return errors.Join(err, g.Remove(), g.Upload().Remove())
	}
	return g.Commit(wal.OS())
}

// SyncFile makes a file durable. For a database, it releases the locks that SQLite holds in this process
// (https://sqlite.org/howtocorrupt.html#posix_close_bug). A write-ahead log has none.
func SyncFile(files wal.Files, path string) error {
	file, err := files.Open(path, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// WasReplaced reports whether a restore or a snapshot has ever replaced the database in a directory.
func WasReplaced(dir string) (bool, error) {
	g, _, err := FindGeneration(dir)
	return g.Number > firstNumber, err
}
