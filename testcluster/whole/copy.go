package whole

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// copyStill copies a directory as of one moment. A stopped disk does not stop a node from installing a snapshot or deleting a
// database, so the copy is repeated until the directory has not changed during it.
func copyStill(to, from string) error {
	for {
		before, err := listDir(from)
		if err = errors.Join(err, os.RemoveAll(to), copyDir(to, from)); err != nil {
			return err
		}
		if after, err := listDir(from); err != nil || slices.Equal(before, after) {
			return err
		}
	}
}

// listDir describes all files below a directory.
func listDir(dir string) (files []string, err error) {
	err = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			files = append(files, fmt.Sprint(path, info.Size(), info.ModTime().UnixNano()))
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
	return files, err
}

// copyDir copies a directory. It ignores files that are removed at the same time.
func copyDir(to, from string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		name, within := filepath.Rel(from, path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || within != nil:
			return errors.Join(err, within)
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), content, 0o600))
	})
}
