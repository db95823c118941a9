package durable

import (
	"errors"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/raft/wal"
)

// Replace creates or replaces a file atomically, through one with the suffix ".new". That one may remain after an
// error.
func Replace(files wal.Files, path string, content []byte) error {
	return ReplaceThrough(files, path+".new", path, content)
}

// ReplaceThrough is Replace with another name for the temporary file, in the same directory.
func ReplaceThrough(files wal.Files, temporary, path string, content []byte) error {
	if err := WriteAt(files, temporary, os.O_CREATE|os.O_TRUNC, content, 0); err != nil {
		return err
	}
	return files.Rename(temporary, path)
}

// WriteAt opens a file with a flag of [wal.Files.Open], writes content at an offset, and syncs the file.
func WriteAt(files wal.Files, path string, flag int, content []byte, offset int64) error {
	file, err := files.Open(path, flag)
	if err != nil {
		return err
	}
	if _, err := file.WriteAt(content, offset); err != nil {
		return errors.Join(err, file.Close())
	}
	err = file.Sync()
	if _, hasPath := errors.AsType[*fs.PathError](err); err != nil && !hasPath { // fdatasync returns only a number
		err = &fs.PathError{Op: "sync", Path: path, Err: err}
	}
	return errors.Join(err, file.Close())
}
