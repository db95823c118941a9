package disk

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/files"
)

// VolumeConfig contains what a Volume depends on.
type VolumeConfig struct {
	Dir *datadir.Dir

	// The options are those of db.Config.
	DiskSpace func() (free int64, size int64, err error)
}

// Volume is the file system of a data directory. It can be used before the database is open.
type Volume struct {
	dir   *datadir.Dir
	usage usage

	diskSpace func() (free int64, size int64, err error)
}

// NewVolume returns a Volume. It starts no goroutine.
func NewVolume(c VolumeConfig) *Volume {
	return &Volume{
		dir: c.Dir, diskSpace: c.DiskSpace,
	}
}

// Space returns the free space and the size of the disk of the data directory.
func (v *Volume) Space() (free, size int64, err error) {
	if v.diskSpace != nil {
		return v.diskSpace()
	}
	free, size, err = files.DiskSpace(v.dir.Path)
	for _, part := range []string{"db", "wal"} { // they may be links to other disks
		f, s, failed := files.DiskSpace(v.dir.File(part))
		if errors.Is(failed, fs.ErrNotExist) {
			continue // the node is new
		}
		free, size, err = min(free, f), min(size, s), errors.Join(err, failed)
	}
	return free, size, err
}

// missing returns by how much the free space is less than so many bytes, or 0 if it is unknown.
func (v *Volume) missing(bytes int64) int64 {
	free, _, err := v.Space()
	if err != nil {
		return 0 // Monitor.Check reports it
	}
	return bytes - free
}

// Provide lets the holders release what is missing for so many free bytes, and waits for it. Its result is that of
// files.Holders.Await.
func (v *Volume) Provide(holders *files.Holders, keeps files.Rank, bytes int64) (wasDelayed bool) {
	missing := func() int64 { return v.missing(bytes) }
	holders.Release(keeps, missing)
	if !holders.Await() {
		return false
	}
	holders.Release(keeps, missing) // the log may have freed less than it has estimated
	return true
}

// LacksSpace reports whether a full disk caused an error of this node. SQLite reports some of these errors differently, such
// as that it cannot create a file, or extend the index of its write-ahead log.
func (v *Volume) LacksSpace(err error) bool {
	if err == nil || files.Full(err) {
		return err != nil
	}
	free, _, unknown := v.Space()
	return unknown == nil && free < DeleteBytes
}

// ballastBytes is the size of the ballast: a file that a node deletes when it must write a little on a disk without any space,
// to open its database or to drop its rows.
const ballastBytes = 1 << 20

func (v *Volume) ballastPath() string { return filepath.Join(v.dir.File("db"), "ballast") }

// CreateBallast creates the ballast if it is missing and leaves space for a deletion.
func (v *Volume) CreateBallast(free uint64) error {
	if free < ballastBytes+2*DeleteBytes {
		return nil
	}
	if info, err := os.Stat(v.ballastPath()); err == nil && info.Size() == ballastBytes {
		return nil
	}
	content := make([]byte, ballastBytes)
	rand.Read(content) // a file system may store zeros without using space
	return os.WriteFile(v.ballastPath(), content, 0o600)
}

// DropBallast frees the space of the ballast.
func (v *Volume) DropBallast() error {
	if err := os.Remove(v.ballastPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
