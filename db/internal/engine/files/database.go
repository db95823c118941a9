package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Header is the beginning of every SQLite database (sqlite.org/fileformat2.html#the_database_header).
const Header = "SQLite format 3\x00"

// FormatOffset is the offset of the write version and the read version in the header, one byte each. The value is 1 for
// a rollback journal and 2 for a write-ahead log.
const FormatOffset = 18

// pagesOffset is the offset of the number of pages in the header, a 32-bit big-endian number.
const pagesOffset = 28

func RemoveDatabase(path string) {
	for _, suffix := range []string{"", "-wal", "-shm", "-journal"} {
		_ = RemoveIfExists(path + suffix) // the next use of the name returns the error
	}
}

func RemoveIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// HashFile returns the SHA-256 and the length of a file.
func HashFile(ctx context.Context, path string) (sum [sha256.Size]byte, size int64, err error) {
	file, err := os.Open(path)
	if err != nil {
		return sum, 0, err
	}
	defer file.Close()
	h := sha256.New()
	size, err = io.Copy(cancelableWriter{ctx, h}, file)
	if err != nil {
		return sum, 0, fmt.Errorf("reading %s: %w", path, err)
	}
	h.Sum(sum[:0])
	return sum, size, nil
}

// CopyDatabase copies a database file with its write-ahead log or rollback journal.
func CopyDatabase(source, target string) error {
	RemoveDatabase(target)
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	begin := make([]byte, len(Header))
	if n, err := io.ReadFull(file, begin); err != nil || string(begin) != Header {
		return fmt.Errorf("%w: %s is no SQLite database: it begins with %q", model.ErrNotRestorable, source, begin[:n])
	}
	// SQLite keeps these files next to the target of a symbolic link.
	source, err = filepath.EvalSymlinks(source)
	if err != nil {
		return err
	}
	for _, suffix := range []string{"", "-wal", "-journal"} {
		err := durable.Create(source+suffix, target+suffix)
		if err != nil && (suffix == "" || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("copying %s: %w", source+suffix, err)
		}
	}
	return nil
}

// BeginLog sets the mode of a database to WAL (sqlite.org/fileformat2.html#file_format_version_numbers) and removes an
// old write-ahead log. PRAGMA journal_mode would need a transaction, and a crash could leave its rollback journal.
func (g Generation) BeginLog() error {
	if err := g.CheckDir(); err != nil {
		return err
	}
	path := g.File()
	if err := RemoveIfExists(path + "-wal"); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{2, 2}, FormatOffset)
	return errors.Join(err, file.Close())
}

// OpenSnapshotReader opens a connection with a snapshot of the current committed state. The snapshot ends when the
// connection is closed.
func OpenSnapshotReader(g Generation) (*sqlite.Conn, error) {
	conn, err := g.Open(sqlite.CheckpointOptions())
	if err != nil {
		return nil, err
	}
	return holdSnapshot(conn)
}

// holdSnapshot begins a read transaction. It closes the connection after an error.
func holdSnapshot(conn *sqlite.Conn) (*sqlite.Conn, error) {
	err := conn.Exec("BEGIN")
	if err == nil {
		_, err = conn.SchemaVersion() // the first read creates the snapshot
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
