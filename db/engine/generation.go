package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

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
	currentName    = "current"
	fileName       = "main.sqlite"
	familyName     = "family"
	changesName    = "changes"
	firstNumber    = 1
	directoryPerm  = 0o700
	currentMaxSize = 32
)

// generation is one generation of the database.
type generation struct {
	dir    string // contains all generations
	number int
	// version is the execution version of all connections to the file.
	version Version
	// family selects the files of the named databases, see setfiles.go. A snapshot replaces them together with the generation.
	family int
}

// open opens a connection to the database of the generation.
func (g generation) open(o sqlite.Options) (*sqlite.Conn, error) {
	return sqlite.Open(g.file(), g.version.options(o))
}

func (g generation) name() string { return strconv.Itoa(g.number) }
func (g generation) path() string { return filepath.Join(g.dir, g.name()) }
func (g generation) file() string { return filepath.Join(g.path(), fileName) }

// size returns the size of the database file and its write-ahead log in bytes.
func (g generation) size() (size int64) {
	for _, suffix := range []string{"", "-wal"} {
		// A missing file has no bytes. Other errors are reported by the next use of the file.
		if file, err := os.Stat(g.file() + suffix); err == nil {
			size += file.Size()
		}
	}
	return size
}

// findGeneration returns the current generation. If there is no pointer, isNew is true and g is the first generation,
// which may be missing or incomplete. The caller must then create it and call commit.
func findGeneration(dir string) (g generation, isNew bool, err error) {
	g = generation{dir: dir, number: firstNumber}
	text, err := readCurrent(filepath.Join(dir, currentName))
	switch {
	case err == nil:
		g.number, err = parseCurrent(text)
		if err != nil {
			return g, false, fmt.Errorf("reading %s: %w", filepath.Join(dir, currentName), err)
		}
		if _, err := os.Stat(g.file()); err != nil {
			return g, false, fmt.Errorf("opening generation %d, which %s names: %w", g.number, currentName, err)
		}
		err = g.readFamily()
		return g, false, err
	case !errors.Is(err, fs.ErrNotExist):
		return g, false, fmt.Errorf("reading which generation is in use: %w", err)
	}
	return g, true, g.checkFirst()
}

// readFamily sets g.family.
func (g *generation) readFamily() error {
	path := filepath.Join(g.path(), familyName)
	text, err := readCurrent(path)
	if err == nil {
		g.family, err = parseCurrent(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// writeFamily stores g.family.
func (g generation) writeFamily(files wal.Files) error {
	if g.family == 0 {
		return nil
	}
	return writeSynced(files, filepath.Join(g.path(), familyName), os.O_CREATE|os.O_TRUNC, []byte(strconv.Itoa(g.family)+"\n"), 0)
}

// checkFirst returns an error if there are other generations than the first one: then the pointer was lost.
func (g generation) checkFirst() error {
	entries, err := os.ReadDir(g.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("searching for a database: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() == databasesName { // a new default would have them deleted
			return fmt.Errorf("%s holds named databases and no file %q for the database default: restore that file", g.dir, currentName)
		}
		if number, err := strconv.Atoi(entry.Name()); err == nil && number != firstNumber {
			return fmt.Errorf("%s holds generation %d and no file %q that says which one is in use: restore that file", g.dir, number, currentName)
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

// next returns the generation that a snapshot creates while g is in use.
func (g generation) next() generation { return generation{g.dir, g.number + 1, g.version, g.family} }

// upload returns the generation that an uploaded file creates while g is in use.
func (g generation) upload() generation { return generation{g.dir, g.number + 2, g.version, g.family} }

// salvage moves the file of the next generation, which a crash left incomplete, to a path in the directory of
// snapshots, so that the received part is not transferred again.
func (g generation) salvage(path string) error {
	err := os.Rename(g.next().file(), path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("salvaging generation %d, which was not finished: %w", g.next().number, err)
	}
	return nil
}

// removeOthers removes all generations but the current one: replaced and incomplete ones. It keeps the file of an
// upload.
func (g generation) removeOthers(u Upload) error {
	entries, err := os.ReadDir(g.dir)
	if err != nil {
		return fmt.Errorf("searching for old generations: %w", err)
	}
	for _, entry := range entries {
		number, err := strconv.Atoi(entry.Name())
		if err != nil || number == g.number || u.First != 0 && number == g.upload().number {
			continue
		}
		if err := os.RemoveAll(filepath.Join(g.dir, entry.Name())); err != nil {
			return fmt.Errorf("removing generation %d, which is not in use: %w", number, err)
		}
	}
	return nil
}

func (g generation) begin() error {
	if err := os.MkdirAll(g.path(), directoryPerm); err != nil {
		return fmt.Errorf("creating generation %d: %w", g.number, err)
	}
	return nil
}

// commit makes the generation the current one. Its file must be complete. When commit returns, the file, its directory
// entry and the pointer are durable, so that the log that led to this state may be truncated.
func (g generation) commit(files wal.Files) error {
	steps := []func() error{
		func() error { return syncFile(files, g.file()) },
		func() error { return g.writeFamily(files) },
		func() error { return files.SyncDir(g.path()) },
		func() error { return files.SyncDir(g.dir) },
		func() error { return g.writeCurrent(files) },
		func() error { return files.SyncDir(g.dir) },
		func() error { return files.SyncDir(filepath.Dir(g.dir)) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("making generation %d the one in use: %w", g.number, err)
		}
	}
	return nil
}

// writeCurrent replaces the pointer. The change is durable after the next sync of the directory.
func (g generation) writeCurrent(files wal.Files) error {
	path := filepath.Join(g.dir, currentName)
	if err := writeSynced(files, path+".new", os.O_CREATE|os.O_TRUNC, []byte(strconv.Itoa(g.number)+"\n"), 0); err != nil {
		return err
	}
	return files.Rename(path+".new", path)
}

// Duplicate replaces the databases in directory to by copies of those in directory from. None may be open. After a
// crash, directory to has either the old or the new ones.
func Duplicate(from, to string) error {
	source, isNew, err := findGeneration(from)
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
	target := generation{dir: to, number: firstNumber}
	for _, entry := range entries {
		if number, err := strconv.Atoi(entry.Name()); err == nil {
			target.number = max(target.number, number+1)
		}
	}
	if err := target.copyFamily(source); err != nil {
		return err
	}
	return target.copyFrom(source) // the next Open removes the others
}

// DuplicateNamed is Duplicate for one named database. The next OpenSet checks the file, and Set.Repair adds the entries that it lacks.
func DuplicateNamed(from, to string, id DatabaseID) error {
	sourceRoot, _, err := findGeneration(from)
	if err != nil {
		return err
	}
	targetRoot, _, err := findGeneration(to)
	if err != nil {
		return err
	}
	source, err := sourceRoot.namedFiles().find(id)
	if err != nil {
		return err
	}
	old, err := targetRoot.namedFiles().find(id)
	if err != nil && !Damaged(err) {
		return err
	}
	if err := removeTree(old.next().path()); err != nil {
		return err
	}
	return old.next().copyFrom(source)
}

// copyFrom copies the database of another generation and makes g the current generation.
func (g generation) copyFrom(source generation) error {
	err := g.begin()
	if err == nil {
		err = copyDatabase(source.file(), g.file())
	}
	if err == nil {
		err = syncFile(wal.OS(), g.file()+"-wal")
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		err = copyUpload(source.upload(), g.upload())
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(g.path()), os.RemoveAll(g.upload().path()))
	}
	return g.commit(wal.OS())
}

func syncFile(files wal.Files, path string) error {
	file, err := files.Open(path, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// writeSynced opens a file with flag, writes content at an offset, and syncs the file.
func writeSynced(files wal.Files, path string, flag int, content []byte, offset int64) error {
	file, err := files.Open(path, flag)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(content, offset); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// A lifetime is the time in which connections to the database may be open. It ends with ErrClosed when the engine is
// closed, and with the cause that Engine.alone receives. Then another one begins.
type lifetime struct {
	context.Context
	end context.CancelCauseFunc
}

// begin begins the next lifetime.
func (e *Engine) begin() {
	ctx, end := context.WithCancelCause(context.Background())
	e.lifetime.Store(&lifetime{ctx, end})
	if e.closed.Load() { // Close may have ended the previous one
		end(ErrClosed)
	}
}

// within returns a context that ends with ctx or with the current lifetime.
func (e *Engine) within(ctx context.Context) (context.Context, context.CancelFunc) {
	both, end := context.WithCancelCause(e.lifetime.Load())
	stop := context.AfterFunc(ctx, func() { end(context.Cause(ctx)) })
	return both, func() { stop(); end(nil) }
}

// alone ends everything that uses the database, closes all connections but the writer, and calls f. New reads wait meanwhile.
// cause must match ErrSwitched. The caller must hold e.applying.
func (e *Engine) alone(cause error, f func() error) error {
	e.lifetime.Load().end(cause)
	e.connecting.Lock() // waits for snapshots and backups
	defer e.connecting.Unlock()
	e.checkpointer.interrupt()
	errs := []error{e.checkpointer.disconnect()}
	resumeReaders, err := e.readers.disconnect()
	defer resumeReaders()
	errs = append(errs, err)
	resumeClassifier, err := e.classifier.disconnect()
	defer resumeClassifier()
	errs = append(errs, err)
	e.verifications.working.Wait()
	e.begin()
	return errors.Join(append(errs, f())...)
}
