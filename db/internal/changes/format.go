package changes

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/raft/wal"
)

const (
	// format identifies the encoding of frames and events. A directory gets unnumberedFormat with its first event
	// without an index.
	format, unnumberedFormat = "1", "2"
	// formatFile contains the format. It is a file of its own, because programs that do not know it ignore such a file, and
	// would take a header for a damaged frame.
	formatFile = "format"
)

// CheckFormat returns an error if the files in a directory have another format.
func CheckFormat(dir string) error {
	content, err := os.ReadFile(filepath.Join(dir, formatFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the format of the recorded changes: %w", err)
	}
	if found := strings.TrimSpace(string(content)); found != format && found != unnumberedFormat {
		return fmt.Errorf("the recorded changes have format %.20q, but this rsqld supports formats up to %s: "+
			"use the version that wrote them, or delete %s, after which clients read earlier changes from other nodes",
			found, unnumberedFormat, dir)
	}
	return nil
}

// createDirectory creates a directory with its format, unless both exist. A crash leaves no incomplete format.
func createDirectory(dir string) error {
	path := filepath.Join(dir, formatFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return durable.Replace(wal.OS(), path, []byte(format+"\n"))
}

// permitUnnumbered gives a directory the format for events without an index.
func permitUnnumbered(dir string) error {
	path, content := filepath.Join(dir, formatFile), []byte(unnumberedFormat+"\n")
	if found, err := os.ReadFile(path); err == nil && bytes.Equal(found, content) {
		return nil
	}
	return durable.Replace(wal.OS(), path, content)
}

func removeFormat(dir string) error {
	if err := os.Remove(filepath.Join(dir, formatFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
