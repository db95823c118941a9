package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"
)

// archiveFile contains the address at which the node has last found the archive of its cluster.
const archiveFile = "archive-address"

// Archive returns the address that SaveArchive has stored, or "".
func (d *Dir) Archive() (string, error) {
	text, err := os.ReadFile(d.File(archiveFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSuffix(string(text), "\n"), err
}

// SaveArchive stores the address of the archive, which must contain no secret.
func (d *Dir) SaveArchive(address string) error { return d.Replace(archiveFile, []byte(address+"\n")) }
