package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/userfile"
)

// Locate returns the data directory that a user means by path. That is where the operating system finds it, unless
// only the directory of [userfile.Misread] has a node.
func Locate(path string) string {
	meant := userfile.Joinable(path)
	if other := userfile.Misread(path); other != "" && hasNode(other) && lacksNode(meant) {
		return other
	}
	return meant
}

// CheckUnique returns an error if both directories of Locate have a node. Each may have rows that the other lacks.
func CheckUnique(path string) error {
	other := userfile.Misread(path)
	if other == "" || !hasNode(other) || lacksNode(userfile.Joinable(path)) {
		return nil
	}
	meant, err := userfile.Abs(path)
	if err != nil {
		return err
	}
	return fmt.Errorf("the data directory %s is %s, but rsqld 0.6.0 took it for %s, and both contain a node: "+
		"give the absolute path of the one that you need", path, meant, other)
}

func hasNode(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "node.json"))
	return err == nil
}

// lacksNode is false for a directory that cannot be read, as hasNode is.
func lacksNode(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "node.json"))
	return errors.Is(err, fs.ErrNotExist)
}
