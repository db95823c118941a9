package backupdir

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
)

// Writer writes a backup. The caller must close it.
type Writer struct {
	// Kept is the directory in which Finish has left the backup of another cluster, or empty.
	Kept string

	dir   string
	lock  *os.File
	began time.Time
	files map[string]File
	// last is the backup that this one replaces, or nil.
	last *Backup
}

// Begin begins a backup of a cluster in a directory, which it creates if necessary. A complete backup in it is an
// error unless force is set.
func Begin(dir string, cluster restore.Inventory, force bool) (_ *Writer, err error) {
	dir = userfile.Joinable(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := checkOwn(dir); err != nil {
		return nil, err
	}
	w := &Writer{dir: dir, began: time.Now().UTC().Truncate(time.Second), files: make(map[string]File)}
	if w.lock, err = os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, err
	}
	if err = datadir.LockFile(w.lock); errors.Is(err, datadir.ErrInUse) {
		err = fmt.Errorf("another backup is writing to %s", dir)
	}
	if err == nil {
		w.last, err = replaceable(dir, cluster, force)
	}
	if err == nil {
		err = w.Discard()
	}
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// checkOwn refuses a directory with files of others, which might have the names of those that a backup deletes.
func checkOwn(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil || exists(filepath.Join(dir, lockName)) || exists(filepath.Join(dir, manifestName)) {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) {
		return fmt.Errorf("%s has other files and no backup: give an empty directory or a new one", dir)
	}
	return nil
}

// replaceable returns the backup in a directory, or nil. It also keeps the scheduled backup of a new cluster from
// replacing that of the lost one.
func replaceable(dir string, cluster restore.Inventory, force bool) (*Backup, error) {
	if !exists(filepath.Join(dir, manifestName)) {
		return nil, nil
	}
	last, err := Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; give another directory", err)
	}
	if err := last.checkOwner(cluster); err != nil {
		return nil, fmt.Errorf("%w: move it away, or give another directory", err)
	}
	if !force {
		return nil, fmt.Errorf("%s has the backup of %s: use --force to replace it when the new one is complete",
			dir, last.Time.Format(time.RFC3339))
	}
	return last, nil
}

// checkOwner returns an error unless a cluster has made the backup, or has kept its tokens and has all its databases.
func (b *Backup) checkOwner(cluster restore.Inventory) error {
	if b.Cluster == cluster.Cluster {
		return nil
	}
	isRestored := slices.ContainsFunc(cluster.Predecessors, func(der []byte) bool { return bytes.Equal(der, b.Authorities[0]) })
	if !isRestored || b.Directory == "." { // then keepLast has no place for its manifest
		return fmt.Errorf("%s has a backup of another cluster", b.dir)
	}
	for _, d := range b.Databases {
		if !slices.ContainsFunc(cluster.Databases, func(now restore.Database) bool { return now.Name == d.Name }) {
			return fmt.Errorf("%s has a backup of another cluster, whose database %s this one lacks", b.dir, d.Name)
		}
	}
	return nil
}

// Incomplete returns the directory of the files until Finish has succeeded.
func (w *Writer) Incomplete() string { return filepath.Join(w.dir, incompleteName) }

// Discard deletes the files that were written. Their empty directory shows that a backup has not succeeded.
func (w *Writer) Discard() error {
	if err := os.RemoveAll(w.Incomplete()); err != nil {
		return err
	}
	return os.Mkdir(w.Incomplete(), 0o700)
}

// ErrWrite is wrapped by the errors of Add that its function has not caused.
var ErrWrite = errors.New("writing the backup")

// Add writes the file of a database with a function that returns its log index. It may be repeated after an error.
func (w *Writer) Add(database string, write func(io.Writer) (index uint64, err error)) (File, error) {
	file, err := wholefile.Restart(filepath.Join(w.Incomplete(), database+suffix))
	if err != nil {
		return File{}, fmt.Errorf("%w: %w", ErrWrite, err)
	}
	hash, counted := sha256.New(), &counter{Writer: file}
	index, err := write(io.MultiWriter(hash, counted))
	if err != nil {
		return File{}, errors.Join(err, file.Drop())
	}
	if err := file.Finish(); err != nil {
		return File{}, fmt.Errorf("%w: %w", ErrWrite, err)
	}
	w.files[database] = File{Bytes: counted.bytes, SHA256: hex.EncodeToString(hash.Sum(nil)), Index: index}
	return w.files[database], nil
}

// counter counts the bytes of a file, and marks its errors.
type counter struct {
	io.Writer
	bytes int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.Writer.Write(p)
	if c.bytes += int64(n); err != nil {
		err = fmt.Errorf("%w: %w", ErrWrite, err)
	}
	return n, err
}

// Finish writes the manifest for an inventory, all of whose databases were added, and deletes the files of others.
// The backup replaces the last complete one, unless some databases have failed. key may be empty.
func (w *Writer) Finish(in restore.Inventory, key []byte, failed []string) error {
	m := Manifest{Format: format, Time: w.began, Directory: ".", Files: map[string]File{}, Failed: failed, Inventory: in}
	for _, d := range in.Databases {
		m.Files[d.Name] = w.files[d.Name]
	}
	for name := range w.files {
		if _, listed := m.Files[name]; listed {
			continue
		}
		if err := os.Remove(filepath.Join(w.Incomplete(), name+suffix)); err != nil {
			return err
		}
	}
	if len(key) > 0 {
		m.KeySHA256 = hashOfKey(key)
		if err := writeFile(filepath.Join(w.Incomplete(), keyName), key); err != nil {
			return err
		}
	}
	if len(failed) > 0 {
		return m.write(w.Incomplete())
	}
	return w.commit(m)
}

// keepLast gives the files of the last backup a manifest of their own, unless they are gone.
func (w *Writer) keepLast() error {
	m, dir := w.last.Manifest, filepath.Join(w.dir, w.last.Directory)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	m.Directory, w.Kept = ".", dir
	return m.write(dir)
}

func (w *Writer) commit(m Manifest) error {
	// Equal names do not prove that another cluster has all rows: default always exists, and a restore can fail.
	if w.last != nil && w.last.Cluster != m.Cluster {
		if err := w.keepLast(); err != nil {
			return err
		}
		w.last = nil
	}
	entries, err := os.ReadDir(w.dir)
	if err != nil {
		return err
	}
	var last uint64
	for _, entry := range entries {
		if found := filesName.FindStringSubmatch(entry.Name()); found != nil {
			number, _ := strconv.ParseUint(found[1], 10, 64) // it has at most 18 digits
			last = max(last, number)
		}
	}
	m.Directory = fmt.Sprint("databases-", last+1)
	if err := os.Rename(w.Incomplete(), filepath.Join(w.dir, m.Directory)); err != nil {
		return err
	}
	if err := wal.OS().SyncDir(w.dir); err != nil {
		return err
	}
	if err := m.write(w.dir); err != nil {
		return err
	}
	if w.last == nil || w.last.Directory == m.Directory { // its files were gone, so the name was free
		return nil
	}
	if err := w.last.removeFiles(); err != nil {
		return fmt.Errorf("%w: %w", ErrLeftOver, err)
	}
	return nil
}

// removeFiles deletes the files that the manifest lists, and their directory unless it has others.
func (b *Backup) removeFiles() error {
	dir, names := filepath.Join(b.dir, b.Directory), []string{keyName}
	for name := range b.Files {
		names = append(names, name+suffix)
	}
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if others, err := os.ReadDir(dir); len(others) > 0 || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.Remove(dir)
}

// ErrLeftOver is wrapped by the error of Finish if the backup is complete.
var ErrLeftOver = errors.New("the backup is complete, but files of the earlier one remain")

func (m *Manifest) write(dir string) error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	if len(text) >= maxManifestBytes {
		return fmt.Errorf("the manifest has %d bytes, and a restore reads at most %d", len(text), maxManifestBytes)
	}
	return writeFile(filepath.Join(dir, manifestName), append(text, '\n'))
}

func writeFile(path string, content []byte) error {
	file, err := wholefile.Restart(path)
	if err != nil {
		return err
	}
	if _, err := file.Write(content); err != nil {
		return errors.Join(err, file.Drop())
	}
	return file.Finish()
}

// Close releases the directory.
func (w *Writer) Close() error { return w.lock.Close() }
