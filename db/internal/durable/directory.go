package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/raft/wal"
)

// MkdirAll creates a directory and its parents if they do not exist, and makes the names of the new ones durable. The
// sync of a file in a directory does not do that.
func MkdirAll(files wal.Files, dir string) error {
	var parents []string // of the new directories
	for path := filepath.Clean(dir); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, filepath.Dir(path))
	}
	if err := files.MkdirAll(dir); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := files.SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}
