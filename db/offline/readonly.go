package offline

import (
	"os"

	"github.com/rsqld/rsqld/raft/wal"
)

// readOnlyFiles opens the files of a log only for reading, which also works on a read-only disk.
type readOnlyFiles struct{ wal.Files }

func (readOnlyFiles) Open(name string, _ int) (wal.File, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return readOnlyFile{file}, nil
}

type readOnlyFile struct{ *os.File }

func (f readOnlyFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
