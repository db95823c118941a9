package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft/wal"
)

// A restore builds a node within its data directory, which may be a mount point whose parent is not writable:
//
//	DIR/LOCK                 keeps out nodes and other restores
//	DIR/db/                  is empty; a node refuses a directory that has it but no node.json, also after a crash
//	DIR/restore.part/node    the new node, whose files move to DIR when it is complete, node.json last
//	DIR/restore.part/moving  has the names of these files while they move
//	DIR/restore.part/...     the files of the restore, unless they are on another disk
const (
	stagingName = "restore.part"
	movingName  = "moving"
	guardName   = "db"
	nodeFile    = "node.json"
	lockName    = "LOCK"
)

// newDataDir is a locked data directory that has no node yet.
type newDataDir struct {
	dir *datadir.Dir
	// isNew reports that the command has created the directory.
	isNew bool
}

func (s *newDataDir) staging() string { return s.dir.File(stagingName) }
func (s *newDataDir) node() string    { return s.dir.File(stagingName, "node") }

// checkVacant returns an error unless a directory is missing, is empty, or has only an interrupted restore.
func checkVacant(dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return usageError("%s is no usable directory: choose another path (%w)", dir, err)
	}
	if isMoving(dir) {
		return nil
	}
	harmless := []string{"lost+found", lockName, stagingName}
	if guard, err := os.ReadDir(filepath.Join(dir, guardName)); err == nil && len(guard) == 0 {
		harmless = append(harmless, guardName)
	}
	for _, entry := range entries {
		if !slices.Contains(harmless, entry.Name()) {
			return usageError("%s exists already and contains %s: choose an empty directory or another path",
				dir, entry.Name())
		}
	}
	return nil
}

// isMoving reports whether a directory may have some files of a complete node, which are missing in its staging.
func isMoving(dir string) bool {
	staging := filepath.Join(dir, stagingName)
	return !hasNode(dir) && isFile(filepath.Join(staging, movingName)) && hasNode(filepath.Join(staging, "node"))
}

// openNewDataDir prepares a directory for a new node. Of an interrupted restore it keeps only the directory work.
func openNewDataDir(dir, work string) (*newDataDir, error) {
	if err := checkVacant(dir); err != nil {
		return nil, err
	}
	_, err := os.Lstat(dir)
	s := &newDataDir{isNew: errors.Is(err, fs.ErrNotExist)}
	// The owner gets each file early, because the next command would not hand over what a killed one has left.
	err = keepingOwners([]string{dir}, func() (err error) {
		if s.dir, err = datadir.Open(dir); err != nil {
			return err
		}
		if err := checkVacant(dir); err != nil { // a node may have started meanwhile
			return err
		}
		return s.clear(work)
	})
	if err != nil && s.dir != nil {
		err = errors.Join(err, s.dir.Close())
	}
	return s, err
}

// clear leaves the guard, and in the staging directory at most the entry keep.
func (s *newDataDir) clear(keep string) error {
	if isMoving(s.dir.Path) {
		if err := s.removeMoved(); err != nil {
			return err
		}
	}
	if err := errors.Join(os.MkdirAll(s.dir.File(guardName), 0o700), os.MkdirAll(s.staging(), 0o700)); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.staging())
	for _, entry := range entries {
		if entry.Name() != keep {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.staging(), entry.Name())))
		}
	}
	return errors.Join(err, s.dir.Sync())
}

// publish moves the files of the complete node to their places. The caller has removed the files of the restore.
func (s *newDataDir) publish() error {
	entries, err := os.ReadDir(s.node())
	if err != nil {
		return err
	}
	var names []string
	for _, entry := range entries {
		if name := entry.Name(); name != lockName && name != nodeFile && name != guardName {
			names = append(names, name)
		}
	}
	names = append(names, guardName) // meanwhile the log keeps a node from starting
	if err := s.dir.Replace(filepath.Join(stagingName, movingName), []byte(strings.Join(names, "\n"))); err != nil {
		return err
	}
	for _, name := range append(names, nodeFile) {
		err := errors.Join(wal.OS().SyncDir(s.staging()), s.dir.Sync())
		if err == nil && name == guardName {
			err = os.Remove(s.dir.File(guardName))
		}
		if err == nil {
			err = os.Rename(filepath.Join(s.node(), name), s.dir.File(name))
		}
		if err != nil {
			return fmt.Errorf("moving the new node into %s: %w", s.dir.Path, err)
		}
	}
	err = s.dir.Sync()
	if err == nil && s.isNew {
		err = wal.OS().SyncDir(filepath.Join(s.dir.Path, ".."))
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(s.staging())
}

// removeMoved removes what an interrupted publish has moved.
func (s *newDataDir) removeMoved() error {
	list, err := os.ReadFile(s.dir.File(stagingName, movingName))
	if err != nil {
		return err
	}
	moved := strings.Split(string(list), "\n")
	entries, err := os.ReadDir(s.dir.Path)
	for _, entry := range entries {
		if slices.Contains(moved, entry.Name()) {
			err = errors.Join(err, os.RemoveAll(s.dir.File(entry.Name())))
		}
	}
	return err
}

// close unlocks the directory. Unless it has a node, close first removes what the restore has created.
func (s *newDataDir) close() error {
	if hasNode(s.dir.Path) {
		return s.dir.Close()
	}
	err := s.clear("")
	if err == nil {
		err = errors.Join(os.Remove(s.staging()), os.Remove(s.dir.File(guardName)))
	}
	if err := errors.Join(err, s.dir.Close()); err != nil || !s.isNew {
		return err
	}
	return errors.Join(os.Remove(s.dir.File(lockName)), os.Remove(s.dir.Path))
}
