package durable

import "github.com/rsqld/rsqld/raft/wal"

// Volatile returns files that omit all syncs. It is for tests, which do not read their data again after a power
// failure. A sync takes several milliseconds on many disks.
func Volatile(files wal.Files) wal.Files { return volatileFiles{files} }

type volatileFiles struct{ wal.Files }

func (f volatileFiles) Open(name string, flag int) (wal.File, error) {
	file, err := f.Files.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return volatileFile{file}, nil
}

func (volatileFiles) SyncDir(string) error { return nil }

type volatileFile struct{ wal.File }

func (volatileFile) Sync() error { return nil }
