package durable

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/raft/wal"
)

type syncedDirs struct {
	wal.Files
	names []string
}

func (s *syncedDirs) SyncDir(dir string) error {
	s.names = append(s.names, dir)
	return s.Files.SyncDir(dir)
}

func TestMkdirAll(t *testing.T) {
	root := t.TempDir()
	for _, want := range [][]string{{filepath.Join(root, "a"), root}, nil} {
		files := &syncedDirs{Files: wal.OS()}
		if err := MkdirAll(files, filepath.Join(root, "a", "b")+"/"); err != nil || !slices.Equal(files.names, want) {
			t.Errorf("it syncs %q, want %q: %v", files.names, want, err)
		}
	}
}
