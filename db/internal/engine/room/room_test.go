package room

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Two databases share 100 bytes besides the reserve.
func TestSharedDisk(t *testing.T) {
	disk := &files.Disk{Reserve: 50, FreeSpace: func(string) (int64, error) { return 150, nil }}
	resize := func(path string, size int) {
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	open := func() *Room {
		file := filepath.Join(t.TempDir(), "db")
		resize(file, 10)
		return &Room{Disk: disk, File: func() string { return file }, Limits: func() *model.Settings {
			return new(model.Settings)
		}}
	}
	expect := func(what string, err error, fits bool) {
		t.Helper()
		if (err == nil) != fits || err != nil && !errors.Is(err, files.ErrTrialSpace) {
			t.Errorf("%s: %v", what, err)
		}
	}
	insert := func(n int64) sqlite.Footprint { return sqlite.Footprint{Size: 10 + n, Growth: n, Log: n, Changed: n} }
	a, b := open(), open()
	expect("half of the space", a.Check(insert(50), false), true)
	expect("more", a.Check(insert(51), false), false)
	expect("an update", a.Check(sqlite.Footprint{Log: 80, Changed: 80}, false), true)
	resize(a.LogFile(), 500)
	expect("too much in a reused log", a.Keep(insert(101), false), false)
	expect("in a reused log", a.Keep(insert(90), false), true)
	expect("beside pages that await a checkpoint", b.Check(insert(6), false), false)
	expect("a deletion beside them", b.Check(sqlite.Footprint{Log: 40, Changed: 40}, true), true)
	resize(a.File(), 100)
	expect("after the checkpoint", b.Check(insert(50), false), true)
}
