//go:build unix

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft/wal"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// create makes empty files with their directories.
func create(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
	}
}

func TestReplacedDirectory(t *testing.T) {
	for _, c := range []struct {
		moved, created        string
		isRefused, isReplaced bool
	}{
		{".", "node.json", true, true}, {"db", "db/current", true, true}, {"wal", "wal/2.wal", true, true},
		{".", "lost+found", true, false}, {"wal", "wal/lost+found", true, false},
		{"db", "db/1/main.sqlite", false, false}, // a snapshot replaces a lost db/
		{"LOCK", "LOCK", false, false}, {"wal", "other", false, false},
	} {
		t.Run(c.created, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "data")
			d, err := Open(path)
			must(t, err)
			defer func() { must(t, d.Close()) }()
			must(t, d.HoldParts())
			create(t, path, "node.json", "db/current", "wal/1.wal")
			files, target := d.Guard(wal.OS()), filepath.Join(path, c.created)
			log, err := files.Open(d.File("wal", "1.wal"), 0)
			must(t, err)
			defer log.Close()
			must(t, os.Rename(filepath.Join(path, c.moved), path+".hidden"))
			create(t, path, c.created)

			if err := log.Sync(); (err != nil) != c.isReplaced || errors.Is(d.Check(), ErrReplaced) != c.isReplaced {
				t.Errorf("Sync returns %v, and Check %v", err, d.Check())
			}
			file, opening := files.Open(target, 0)
			if opening == nil {
				must(t, file.Close())
			}
			for name, err := range map[string]error{
				"Open": opening, "Replace": d.Replace("a", nil), "File": os.WriteFile(d.File("b"), nil, 0o600),
				"MkdirAll": files.MkdirAll(filepath.Join(path, "c")), "Rename": files.Rename(target, target),
				"Remove": files.Remove(target),
			} {
				if (err != nil) != c.isRefused {
					t.Errorf("%s returns %v", name, err)
				}
			}
		})
	}
}

// Without node.json, a start deletes only what an interrupted first start can have left.
func TestLoadKeepsUnexplained(t *testing.T) {
	for says, names := range map[string][]string{
		"restore node.json":                      {"db/1/main.sqlite", "node.json.new"},
		"`rsqld archive restore ADDRESS --data ": {"restore.part/node/node.json", "db/x"},
	} {
		d := &Dir{Path: t.TempDir()}
		create(t, d.Path, names...)
		if _, _, err := d.Load(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("with %v, Load returns %v", names, err)
		}
		_, err := os.Stat(d.File(names[0]))
		must(t, err)
	}
}
