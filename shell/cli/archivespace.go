package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/offline"
)

// A restore with --data has each database twice: in the directory of the restore, and in the new node. It is refused
// only if it cannot fit. If that depends on entries that are not executed yet, the command warns and continues.

const (
	// foundingLogBytes limits the log of the new node while it is filled.
	foundingLogBytes = 16 << 20
	// restoreMargin is the space for that log, and for the part of a snapshot that is moved to a named database.
	restoreMargin = 64 << 20
)

func freeSpaceOf(config db.Config) func(dir string) (int64, error) {
	space := db.MachineOf(&config).DiskSpace
	if space == nil {
		return offline.FreeSpace
	}
	return func(string) (int64, error) {
		free, _, err := space()
		return free, err
	}
}

// workName returns a name for the directory of the restore. Each history has its own, so that no restore continues that
// of another cluster.
func (j *archiveJob) workName() string {
	return "rsqld-restore-" + j.history.Cluster + "-" + j.history.Epoch
}

// directory returns the directory for the files of a restore, which is removed after it. The system's temporary
// directory is often small, so --data uses it only if its own disk is too small for both copies.
func (j *archiveJob) directory(ctx context.Context) (string, error) {
	if j.options.work != "" {
		return filepath.Join(j.options.work, j.workName()), nil
	}
	if j.data != nil {
		inside := filepath.Join(j.data.staging(), j.workName())
		bytes, _, err := j.restorer.Size(ctx, j.history, j.moment)
		if err != nil {
			return "", err
		}
		free, err := j.spaceFor(inside)
		if err != nil || free >= 2*bytes+restoreMargin {
			return inside, err
		}
		other, unusable := j.freeSpace(os.TempDir())
		if unusable != nil || other < bytes+restoreMargin || j.data.sharesDisk(os.TempDir()) {
			return inside, nil
		}
		if err := os.RemoveAll(inside); err != nil {
			return "", err
		}
	}
	return os.MkdirTemp("", "rsqld-restore-")
}

// spaceFor returns the bytes that a directory may have, including those that it has. It creates the directory.
func (j *archiveJob) spaceFor(dir string) (int64, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	bytes, err := j.freeSpace(dir)
	return bytes, errors.Join(err, filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	}))
}

// sharesDisk reports whether a directory is known to be in the same file system. Only then can a file be renamed
// from one to the other.
func (s *newDataDir) sharesDisk(dir string) bool {
	probe, err := os.CreateTemp(dir, "rsqld-probe-")
	if err != nil {
		return false
	}
	moved := filepath.Join(s.staging(), "probe") // it is removed with the staging directory
	if probe.Close() != nil || os.Rename(probe.Name(), moved) != nil {
		_ = os.Remove(probe.Name()) // it is empty
		return false
	}
	return true
}

// checkSpaceAhead compares the free space with the size of the snapshot, before anything is transferred.
func (j *archiveJob) checkSpaceAhead(ctx context.Context) error {
	bytes, isFinal, err := j.restorer.Size(ctx, j.history, j.moment)
	if err != nil {
		return err
	}
	work := j.restorer.Dir
	free, err := j.spaceFor(work)
	if err != nil {
		return err
	}
	if !j.data.sharesDisk(work) {
		if free < bytes {
			return lackOfSpace(bytes, free, work)
		}
		if free, err = j.freeSpace(j.options.data); err == nil && free < bytes+restoreMargin {
			j.progress.printf("warning: %v\n", lackOfSpace(bytes, free, j.options.data))
		}
		return err
	}
	lack := lackOfSpace(2*bytes, free, j.options.data)
	if free < bytes || free < 2*bytes && isFinal && j.restorer.Database == "" {
		return lack
	}
	if free < 2*bytes+restoreMargin {
		j.progress.printf("warning: %v; the restore continues, because it may need less\n", lack)
	}
	return nil
}

// checkSpaceForNode returns an error if there is no space for the second copy of databases of so many bytes. On another
// disk, their free pages need no space, so only the node can tell.
func (j *archiveJob) checkSpaceForNode(bytes int64) error {
	free, err := j.freeSpace(j.options.data)
	if err != nil || free >= bytes || !j.data.sharesDisk(j.restorer.Dir) {
		return err
	}
	all, err := j.spaceFor(j.restorer.Dir)
	if err != nil {
		return err
	}
	return lackOfSpace(all-free+bytes, all, j.options.data)
}

func lackOfSpace(need, free int64, dir string) error {
	return fmt.Errorf("the restore needs about %d MiB on the disk of %s, and %d MiB are free: make room there, "+
		"or use --work DIR to keep one of the two copies of the databases on another disk",
		(need+restoreMargin)>>20+1, dir, free>>20)
}
