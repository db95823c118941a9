package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// FailureMark is the file in a data directory by which a process tells the next one that a sync has failed.
const FailureMark = "failed-sync"

// DropCache removes a file, or all files below a directory, from the page cache, so that reads return what the disk
// has. It follows links, and skips what nobody can read. No database among the files may be open in this process. Only
// Linux offers this.
func DropCache(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if os.IsPermission(err) || os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	if !info.IsDir() {
		return dropPages(file)
	}
	names, err := file.Readdirnames(0)
	for _, name := range names {
		err = errors.Join(err, DropCache(filepath.Join(path, name)))
	}
	return err
}
