package restorefile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// isOwn reports whether a file has the header of every backup of rsqld: it has incremental auto-vacuum, and was last
// written by the SQLite of an execution version. Either mark alone is common in the files of other programs.
func isOwn(path string) (bool, error) {
	const vacuumOffset, versionOffset = 64, 96 // sqlite.org/fileformat2.html#the_database_header
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	var header [100]byte
	if _, err = file.ReadAt(header[:], 0); err == io.EOF { // SQLite decides whether a shorter file is a database
		err = nil
	}
	isIncremental := binary.BigEndian.Uint32(header[vacuumOffset:]) != 0
	n := binary.BigEndian.Uint32(header[versionOffset:])
	version := fmt.Sprintf("%d.%d.%d", n/1_000_000, n/1000%1000, n%1000)
	return isIncremental && model.HasUsedSQLite(version), errors.Join(err, file.Close())
}
