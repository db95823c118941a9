package wholefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/rsqld/rsqld/raft/wal"
)

// SQLite applies NAME-wal and NAME-journal to whichever file has the name (sqlite.org/howtocorrupt.html, "Mispairing
// database files and hot journals"). So they count as parts of the file that is replaced.

// The first bytes of journals (sqlite.org/fileformat2.html). SQLite applies a write-ahead log and a rollback journal.
// It ignores one whose transaction has ended, and an empty one.
var (
	hotBeginnings  = []string{"\x37\x7f\x06", "\xd9\xd5\x05"}
	coldBeginnings = []string{"\x00\x00\x00", ""}
)

// journalsOf returns the journals of a database, and those of them that SQLite would apply. It fails if they are not
// SQLite's.
func journalsOf(path string) (found, hot []string, _ error) {
	for _, name := range []string{path + "-wal", path + "-journal"} {
		begin, isFile, err := beginningOf(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, nil, err
		case slices.Contains(hotBeginnings, begin):
			found, hot = append(found, name), append(hot, name)
		case isFile && slices.Contains(coldBeginnings, begin):
			found = append(found, name)
		default:
			return nil, nil, fmt.Errorf("SQLite would take %s for the journal of %s: move it away, "+
				"or choose another name", name, path)
		}
	}
	return found, hot, nil
}

func beginningOf(path string) (_ string, isFile bool, _ error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return "", false, err
	}
	file, err := os.Open(path)
	if err != nil {
		return "", true, err
	}
	begin, err := io.ReadAll(io.LimitReader(file, 3))
	return string(begin), true, errors.Join(err, file.Close())
}

// CheckJournals returns an error if SQLite would apply the journal of an earlier database to a new one at a path.
func CheckJournals(path string) error {
	_, hot, err := journalsOf(path)
	if len(hot) > 0 {
		return fmt.Errorf("%s belongs to an earlier database, and SQLite would apply it to the new %s: "+
			"move it away, or choose another name", hot[0], path)
	}
	return err
}

// CheckRedirected is CheckJournals for an output that a shell has redirected to a file. Only Linux tells its name.
func CheckRedirected(output io.Writer) error {
	file, is := output.(*os.File)
	if !is {
		return nil
	}
	path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", file.Fd()))
	if err != nil || !filepath.IsAbs(path) { // another system, or a pipe
		return nil
	}
	if err := CheckJournals(path); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil // another user has opened the file, as with sudo
}

// removeWithJournals removes a database that has journals. After a crash, neither it nor its successor may be there
// with the wrong journals, so the database goes first, and each step is durable.
func removeWithJournals(path string) error {
	found, _, err := journalsOf(path)
	if len(found) == 0 {
		return err
	}
	for _, name := range append([]string{path, path + "-shm"}, found...) {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := wal.OS().SyncDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return nil
}
