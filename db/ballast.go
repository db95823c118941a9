package db

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// ballastBytes is the size of the ballast: a file that a node deletes when it must write a little on a disk without any space,
// to open its database or to drop its rows.
const ballastBytes = 1 << 20

func (n *Node) ballastPath() string { return filepath.Join(n.dir.File("db"), "ballast") }

// keepBallast creates the ballast if it is missing and leaves space for a deletion. It does nothing while rows are dropped.
func (n *Node) keepBallast(free uint64) error {
	if free < ballastBytes+2*deleteBytes || !n.noted.mu.TryLock() {
		return nil
	}
	defer n.noted.mu.Unlock()
	if info, err := os.Stat(n.ballastPath()); err == nil && info.Size() == ballastBytes {
		return nil
	}
	content := make([]byte, ballastBytes)
	rand.Read(content) // a file system may store zeros without using space
	return os.WriteFile(n.ballastPath(), content, 0o600)
}

// dropBallast frees the space of the ballast.
func (n *Node) dropBallast() error {
	if err := os.Remove(n.ballastPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
