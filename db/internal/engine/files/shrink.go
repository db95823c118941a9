package files

import (
	"errors"
	"os"
)

// shrinkStep is the number of bytes that Shrink frees between two syncs.
const shrinkStep = 16 << 20

// Shrink truncates a file in steps until it is small, before it is removed. A file system that discards the blocks of
// gigabytes at once delays the syncs of the log meanwhile. The file must have no other name and no reader.
func Shrink(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		for size := info.Size() - shrinkStep; size > 0 && err == nil; size -= shrinkStep {
			err = errors.Join(file.Truncate(size), file.Sync())
		}
	}
	return errors.Join(err, file.Close())
}
