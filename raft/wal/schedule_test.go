package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// scheduler implements Options.Schedule for tests with one goroutine. Calls wait until step executes them.
type scheduler struct {
	now  time.Duration
	next []scheduledCall
}

type scheduledCall struct {
	at time.Duration
	do func()
}

func (a *scheduler) schedule(after time.Duration, do func()) {
	a.next = append(a.next, scheduledCall{a.now + after, do})
}

// step executes the earliest call. It returns false if there is none.
func (a *scheduler) step() bool {
	if len(a.next) == 0 {
		return false
	}
	first := 0
	for i := range a.next {
		if a.next[i].at < a.next[first].at {
			first = i
		}
	}
	due := a.next[first]
	a.next = slices.Delete(a.next, first, first+1)
	a.now = max(a.now, due.at)
	due.do()
	return true
}

// scheduled creates a log with segments of 4 MiB that uses a scheduler.
func scheduled(t *testing.T, files wal.Files) (*wal.WAL, *scheduler) {
	t.Helper()
	a, o := &scheduler{}, options(files)
	o.SegmentSize, o.Schedule = 4<<20, a.schedule
	w := createWith(t, o)
	return w, a
}

// ownGoroutines returns the number of goroutines that the package has started. The Go runtime starts others at any time.
func ownGoroutines() int {
	stacks := make([]byte, 1<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("created by github.com/rsqld/rsqld/raft/wal."))
}

// TestScheduledSteps proves that with Options.Schedule a step writes at most 1 MiB, that there are no goroutines, that
// the steps create the spare, and that the same calls always cause the same operations on the disk.
func TestScheduledSteps(t *testing.T) {
	lifetime := func() (trace []string) {
		files, before := newDisk(1), ownGoroutines()
		files.set(func(op, name string) error {
			trace = append(trace, op+" "+name)
			return nil
		})
		w, a := scheduled(t, files)
		last := raft.Index(0)
		for files.bytes("spare") == 0 {
			at := len(trace)
			if !a.step() {
				t.Fatal("no step is scheduled, but there is no spare")
			}
			written := 0
			for _, op := range trace[at:] {
				if op == "write spare.part" {
					written += 64 << 10
				}
			}
			if written > 1<<20 {
				t.Errorf("a step wrote %d bytes", written)
			}
			mustAppendMany(t, w, last+1, last+20, 1000)
			last += 20
		}
		if a.step() {
			t.Error("there is a spare, but a step is scheduled")
		}
		if err := appendMany(w, last+1, last+400, 1000); err != nil { // more than fits in the small first segment
			t.Fatal(err)
		}
		if n := len(a.next); n != 1 {
			t.Errorf("after the spare was used, %d steps are scheduled", n)
		}
		closeLog(t, w)
		if n := ownGoroutines(); n > before {
			t.Errorf("%d goroutines became %d", before, n)
		}
		return append(trace, fmt.Sprint(a.now))
	}
	if first, second := lifetime(), lifetime(); !slices.Equal(first, second) {
		t.Errorf("two runs differ:\n%s\n%s", strings.Join(first, "\n"), strings.Join(second, "\n"))
	}
}

// TestScheduledRetry proves that a failed step is repeated after a delay.
func TestScheduledRetry(t *testing.T) {
	files := newDisk(1)
	w, a := scheduled(t, files)
	files.failOn("sync", "spare.part")
	for range 3 {
		was := a.now
		if !a.step() {
			t.Fatal("nothing is scheduled")
		}
		if !errors.Is(w.Spare(), errDisk) || files.holds("spare.part") {
			t.Errorf("after a failed step Spare returned %v", w.Spare())
		}
		if a.now > 0 && was > 0 && a.now-was != time.Second {
			t.Errorf("the next attempt is after %v", a.now-was)
		}
	}
	files.set(nil)
	for a.step() {
	}
	if w.Spare() != nil || !files.holds("spare") {
		t.Errorf("the disk works again, and Spare returned %v", w.Spare())
	}
	closeLog(t, w)
}

// TestScheduledClose proves that Close does not wait for scheduled steps, and that later steps and repeated ones have
// no effect.
func TestScheduledClose(t *testing.T) {
	for steps := range 4 {
		files := newDisk(1)
		w, a := scheduled(t, files)
		late := slices.Clone(a.next)
		for range steps {
			a.step()
			late = append(late, a.next...)
		}
		closeLog(t, w)
		if files.holds("spare.part") {
			t.Errorf("after %d steps an incomplete spare remains", steps)
		}
		files.set(func(op, name string) error {
			t.Errorf("after Close: %s %s", op, name)
			return nil
		})
		for _, l := range late {
			l.do()
		}
		if len(a.next) > 1 {
			t.Errorf("after Close, %d steps are scheduled", len(a.next))
		}
	}
}
