package wholefile

import (
	"bytes"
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

// journalBeginnings are the first bytes of a write-ahead log, of a rollback journal, of one whose transaction has
// ended, and of an empty one (sqlite.org/fileformat2.html).
var journalBeginnings = [][]byte{{0x37, 0x7f, 0x06}, {0xd9, 0xd5, 0x05}, {0, 0, 0}, {}}

// journalsOf returns the files that SQLite would apply to a database. It fails if they are not SQLite's.
func journalsOf(path string) (found []string, _ error) {
	for _, name := range []string{path + "-wal", path + "-journal"} {
		is, err := isJournal(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case !is:
			return nil, fmt.Errorf("SQLite would take %s for the journal of %s: move it away, or choose another name",
				name, path)
		default:
			found = append(found, name)
		}
	}
	return found, nil
}

func isJournal(path string) (bool, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false, err
	}
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	begin, err := io.ReadAll(io.LimitReader(file, 3))
	is := slices.ContainsFunc(journalBeginnings, func(b []byte) bool { return bytes.Equal(b, begin) })
	return is, errors.Join(err, file.Close())
}

// CheckJournals returns an error if SQLite would apply the journal of an earlier database to a new one at a path.
func CheckJournals(path string) error {
	found, err := journalsOf(path)
	if len(found) > 0 {
		return fmt.Errorf("%s belongs to an earlier database, and SQLite would apply it to the new %s: "+
			"move it away, or choose another name", found[0], path)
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
	found, err := journalsOf(path)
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
