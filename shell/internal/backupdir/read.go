package backupdir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/userfile"
)

// Backup is the backup whose manifest is in a directory.
type Backup struct {
	Manifest
	// Superseded reports that a later backup has begun, and is not complete.
	Superseded bool

	dir string
}

// Open reads the manifest in a directory.
func Open(dir string) (*Backup, error) {
	dir = locate(dir)
	b := &Backup{dir: dir, Superseded: exists(filepath.Join(dir, incompleteName))}
	path := filepath.Join(dir, manifestName)
	text, err := readAtMost(path, maxManifestBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist) && b.Superseded:
		return nil, fmt.Errorf("%s has no complete backup: the one in %s is running, has failed or was interrupted",
			dir, filepath.Join(dir, incompleteName))
	case errors.Is(err, fs.ErrNotExist) && filepath.Base(dir) == incompleteName:
		return nil, fmt.Errorf("the backup in %s is running, has failed or was interrupted: "+
			"if it has files, restore them one by one", dir)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil, fmt.Errorf("%s does not exist: give the directory of `rsqld backup --all`", path)
	case err != nil:
		return nil, fmt.Errorf("reading the manifest of the backup: %w", err)
	}
	if b.Manifest, err = parseManifest(text); err != nil {
		return nil, fmt.Errorf("the manifest %s: %w", path, err)
	}
	return b, nil
}

// The limits keep a wrong file from exhausting the memory. A database with a user takes about 600 bytes of a manifest.
const (
	maxManifestBytes = 128 << 20
	maxKeyBytes      = 1 << 20
)

// readAtMost reads a regular file, unless it is larger than a limit.
func readAtMost(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case info.Size() > limit:
		return nil, fmt.Errorf("%s is too large for this file of a backup: it has %d bytes and may have %d",
			path, info.Size(), limit)
	}
	return os.ReadFile(path)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// File reads the file of a database, and returns it if it has the content that was saved.
func (b *Backup) File(database string) (r restore.File, err error) {
	r.Path = filepath.Join(b.dir, b.Directory, database+suffix)
	file, err := os.Open(r.Path)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	hash := sha256.New()
	if r.Size, err = io.Copy(hash, file); err != nil {
		return r, err
	}
	r.SHA256 = [sha256.Size]byte(hash.Sum(nil))
	if saved := b.Files[database]; saved.Bytes != r.Size || saved.SHA256 != hex.EncodeToString(r.SHA256[:]) {
		return r, fmt.Errorf("%s was damaged or changed after the backup", r.Path)
	}
	return r, nil
}

// RestoreKey returns the restore key, or nil if there is none.
func (b *Backup) RestoreKey() ([]byte, error) {
	path := filepath.Join(b.dir, b.Directory, keyName)
	key, err := readAtMost(path, maxKeyBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err == nil && hashOfKey(key) != b.KeySHA256:
		return nil, fmt.Errorf("%s was damaged or changed after the backup: move it away to keep the tokens only for HTTP", path)
	}
	return key, err
}

func hashOfKey(key []byte) string { return fmt.Sprintf("%x", sha256.Sum256(key)) }

// locate returns the directory that a user means. If it has no backup, release 0.6.0 may have written another one.
func locate(dir string) string {
	meant := userfile.Joinable(dir)
	if other := userfile.Misread(dir); other != "" && !exists(filepath.Join(meant, manifestName)) &&
		exists(filepath.Join(other, manifestName)) {
		return other
	}
	return meant
}
