package wal_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// recycling creates a log of equal records whose segments are recycled from the third one on. It closes the log and
// returns the disk and the last index.
func recycling(t *testing.T, records int) (files *disk, last raft.Index) {
	t.Helper()
	files = newDisk(1)
	a, o := &scheduler{}, options(files)
	o.Schedule = a.schedule
	filled := 0
	files.set(func(op, name string) error {
		if op == "open" && name == "spare.part" {
			filled++
		}
		return nil
	})
	w := createWith(t, o)
	for range records {
		last++
		mustAppendMany(t, w, last, last, 500)
		mustCompact(t, w, last-1)
		for a.step() {
		}
		if n := len(files.segments()); n > 2 {
			t.Fatalf("%d segments are left", n)
		}
	}
	if filled > 2 {
		t.Errorf("%d spares were filled for %d KB of records", filled, records/2)
	}
	closeLog(t, w)
	if len(files.live) > 3 {
		t.Errorf("%d files are left, want one segment, the spare and one reserve", len(files.live))
	}
	return files, last
}

// TestRecycled proves that old segments become spares, and that at most one is kept as the reserve. The old records in
// a recycled segment are not valid, although they have the offsets of new ones, so the log has no incomplete end.
func TestRecycled(t *testing.T) {
	files, last := recycling(t, 395)
	content := files.live[files.segments()[0]].live
	if !bytes.Contains(content, []byte("1/395")) || !bytes.Contains(content, []byte("1/37")) {
		t.Fatal("the segment contains no old records")
	}
	for range 3 {
		w, r := open(t, files)
		if r.Log.Last.Index != last || r.TornBytes != 0 {
			t.Fatalf("recovered %v with %d torn bytes, want %d and none", r.Log.Last, r.TornBytes, last)
		}
		mustMark(t, w)
		closeLog(t, w)
		files = files.crash()
	}
}

// TestRecycledTorn proves that in a recycled segment an incomplete record is removed and its size is returned, and that
// damage before a valid record or a marker is detected.
func TestRecycledTorn(t *testing.T) {
	const length = 88 + 16 + 500 + 4
	files, last := recycling(t, 395)
	name := files.segments()[0]
	saved := slices.Clone(files.live[name].live)
	at := bytes.Index(saved, []byte("1/395")) - 88 - 16
	files.live[name].live[at+300] ^= 1
	w, r := open(t, files)
	if r.Log.Last.Index != last-1 || r.TornBytes != length {
		t.Errorf("recovered %v with %d torn bytes, want %d and %d", r.Log.Last, r.TornBytes, last-1, length)
	}
	closeLog(t, w)
	if w, r = open(t, files); r.TornBytes != 0 {
		t.Errorf("the second Open removed %d bytes", r.TornBytes)
	}
	closeLog(t, w)

	files.live[name].live = slices.Clone(saved)
	w, _ = open(t, files)
	mustMark(t, w)
	closeLog(t, w)
	files.live[name].live[at+300] ^= 1
	if _, r, err := wal.Open(options(files)); err == nil {
		t.Errorf("recovered %v, but the newest record is damaged", r.Log.Last)
	}
}

// compacting is a disk that compacts the log immediately before the reserve is renamed to the spare.
type compacting struct {
	*disk
	compact func()
}

func (c *compacting) Rename(old, name string) error {
	if filepath.Base(old) == "spare.old" && c.compact != nil {
		compact := c.compact
		c.compact = nil
		compact()
	}
	return c.disk.Rename(old, name)
}

// TestReserveIsMadeOnce proves that a segment that is removed while the reserve becomes the spare does not replace it.
func TestReserveIsMadeOnce(t *testing.T) {
	files := &compacting{disk: newDisk(1)}
	a, o := &scheduler{}, options(files.disk)
	o.Files, o.Schedule = files, a.schedule
	w := createWith(t, o)
	last := raft.Index(0)
	grow := func(segments int) {
		for len(files.segments()) < segments {
			last++
			mustAppendMany(t, w, last, last, 500)
		}
	}
	compact := func() {
		if err := w.Compact(last - 1); err != nil {
			t.Error(err)
		}
	}
	grow(3)
	for a.step() {
	}
	compact()
	files.compact = compact
	for range 5 {
		grow(4)
		for a.step() {
			if w.Spare() != nil {
				t.Fatal(w.Spare())
			}
		}
		compact()
	}
	closeLog(t, w)
}
