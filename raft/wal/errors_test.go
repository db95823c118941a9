package wal_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// TestNoRoom proves that an Append without disk space returns ErrNoRoom and has no effect, regardless of the step that
// failed. It works when there is space again, and incomplete files are removed.
func TestNoRoom(t *testing.T) {
	for _, op := range []string{"open", "write", "sync"} {
		t.Run(op, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testNoRoom(t, op) })
		})
	}
}

func testNoRoom(t *testing.T, failing string) {
	files := newDisk(1)
	var full atomic.Bool
	files.set(func(op, name string) error {
		if full.Load() && op == failing && (name == "spare.part" || name == "next.part") {
			return fmt.Errorf("%s %s: %w", op, name, syscall.ENOSPC)
		}
		return nil
	})
	o := largeSegments(files)
	w := createWith(t, o)
	pass(time.Second)
	full.Store(true)
	last := raft.Index(0)
	var err error
	for ; err == nil; last++ {
		err = appendMany(w, last+1, last+1, 1000)
	}
	last-- // the last one failed
	if !errors.Is(err, wal.ErrNoRoom) || !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("after %d entries Append returned %v", last, err)
	}
	pass(2 * time.Second)
	if !errors.Is(w.Spare(), wal.ErrNoRoom) {
		t.Errorf("Spare returned %v", w.Spare())
	}
	if err := appendMany(w, last+1, last+1, 1000); !errors.Is(err, wal.ErrNoRoom) {
		t.Errorf("a second Append returned %v", err)
	}
	if files.holds("spare.part") || files.holds("next.part") {
		t.Error("an incomplete segment uses disk space")
	}
	if err := w.Mark(); err != nil {
		t.Errorf("the log is poisoned: %v", err)
	}
	if _, got := w.Bounds(); got != last {
		t.Errorf("the log ends at %d, want %d", got, last)
	}
	full.Store(false)
	if err := appendMany(w, last+1, last+2000, 1000); err != nil {
		t.Fatalf("with space again, Append returned %v", err)
	}
	pass(2 * time.Second)
	if w.Spare() != nil {
		t.Errorf("with space again, Spare returned %v", w.Spare())
	}
	closeLog(t, w)
	w, r, err := wal.Open(o)
	if err != nil || r.Log.Last.Index != last+2000 {
		t.Fatalf("recovered %v, %v; want %d", r.Log.Last, err, last+2000)
	}
	closeLog(t, w)
}

// TestNoRoomForLargeRecord proves that a record that is larger than a segment can be written again after the disk was
// full in the middle of its file, also after a restart.
func TestNoRoomForLargeRecord(t *testing.T) {
	for _, test := range []struct {
		failing string
		restart bool
	}{{"write", false}, {"write", true}, {"sync", false}} {
		files := newDisk(1)
		o := largeSegments(files)
		w := createWith(t, o)
		mustAppendMany(t, w, 1, 10, 1000)
		full := true
		files.set(func(op, name string) error {
			if full && op == test.failing && name != "next.part" && name != "spare.part" {
				return syscall.ENOSPC
			}
			return nil
		})
		large := int(o.SegmentSize) + 1000
		if err := appendMany(w, 11, 11, large); !errors.Is(err, wal.ErrNoRoom) {
			t.Fatalf("got %v, want ErrNoRoom", err)
		}
		full = false
		if test.restart {
			closeLog(t, w)
			var r wal.Recovered
			var err error
			if w, r, err = wal.Open(o); err != nil || r.Log.Last.Index != 10 {
				t.Fatalf("recovered %v, %v; want 10", r.Log.Last, err)
			}
		}
		if err := appendMany(w, 11, 11, large); err != nil {
			t.Fatalf("with space again, Append returned %v", err)
		}
		mustAppendMany(t, w, 12, 20, 1000)
		closeLog(t, w)
		w, r, err := wal.Open(o)
		if err != nil || r.Log.Last.Index != 20 {
			t.Fatalf("recovered %v, %v; want 20", r.Log.Last, err)
		}
		closeLog(t, w)
	}
}
