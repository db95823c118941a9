package offline

import "github.com/rsqld/rsqld/db/internal/engine/files"

// FreeSpace returns how many bytes this process may still write to the file system of a directory.
func FreeSpace(dir string) (int64, error) {
	free, _, err := files.DiskSpace(dir)
	return free, err
}

// IsDiskFull reports whether an error of a file or of SQLite means that a disk or a quota is full.
func IsDiskFull(err error) bool { return files.Full(err) }
