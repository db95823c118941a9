package disk

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The ballast never takes the last space of a disk, and one that was written in part is completed.
func TestBallast(t *testing.T) {
	dir := &datadir.Dir{Path: t.TempDir()}
	if err := os.Mkdir(dir.File("db"), 0o700); err != nil {
		t.Fatal(err)
	}
	v := NewVolume(VolumeConfig{Dir: dir})
	expect := func(step string, err error, want int) {
		t.Helper()
		content, unread := os.ReadFile(v.ballastPath())
		if err != nil || len(content) != want || errors.Is(unread, fs.ErrNotExist) != (want == 0) {
			t.Fatalf("%s: the ballast has %d bytes, want %d: %v", step, len(content), want, errors.Join(err, unread))
		}
	}
	expect("little space", v.CreateBallast(ballastBytes+DeleteBytes), 0)
	expect("enough space", v.CreateBallast(1<<30), ballastBytes)
	expect("cut", os.Truncate(v.ballastPath(), 10), 10)
	expect("completed", v.CreateBallast(1<<30), ballastBytes)
	expect("dropped", v.DropBallast(), 0)
	expect("dropped again", v.DropBallast(), 0)
}

// An error that does not name a full disk counts as one only if the disk is known to be full.
func TestLacksSpace(t *testing.T) {
	other := errors.New("unable to open database file")
	for name, test := range map[string]struct {
		err, unknown error
		free         int64
		want         bool
	}{
		"no error":            {},
		"space is free again": {err: &sqlite.Error{Code: sqlite.CodeFull, Extended: sqlite.CodeFull}, free: 1 << 30, want: true},
		"full disk":           {err: other, free: DeleteBytes - 1, want: true},
		"enough space":        {err: other, free: DeleteBytes},
		"unknown space":       {err: other, unknown: errors.ErrUnsupported},
	} {
		v := NewVolume(VolumeConfig{DiskSpace: func() (int64, int64, error) { return test.free, 1 << 40, test.unknown }})
		if got := v.LacksSpace(test.err); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
