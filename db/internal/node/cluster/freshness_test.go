package cluster

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// The age is the time since the newest confirmation whose entries are applied, by the clock that advanced further.
func TestAge(t *testing.T) {
	begun := time.Now()
	at := func(seconds int) time.Time { return begun.Add(time.Duration(seconds) * time.Second) }
	var f freshness
	for _, step := range []struct {
		confirmation raft.Index // requested now; 0: none
		applied      raft.Index
		now          int
		want         int // seconds; -1: unknown
	}{
		{0, 9, 0, -1},
		{10, 9, 1, -1},
		{0, 10, 3, 2},
		{20, 15, 4, 3},
		{30, 15, 5, 4},
		{0, 20, 6, 2},
		{0, 40, 7, 2},
		{40, 40, 8, 0},
	} {
		if step.confirmation != 0 {
			f.add(confirmation{at(step.now), step.confirmation})
		}
		age, known := f.age(step.applied, at(step.now))
		if !known {
			age = -time.Second
		}
		if want := time.Duration(step.want) * time.Second; age != want {
			t.Errorf("at %d s, with %d applied: the data are %v old, want %v", step.now, step.applied, age, want)
		}
	}
	// After a suspend, only the wall clock has advanced.
	if age, _ := f.age(40, at(9).Round(0).Add(time.Hour)); age < time.Hour {
		t.Errorf("after a suspend the data are %v old", age)
	}
	for i := range 3 * maxConfirmations {
		f.add(confirmation{at(10 + i), 41})
	}
	if len(f.confirmations) > maxConfirmations {
		t.Errorf("%d confirmations are kept", len(f.confirmations))
	}
	if age, _ := f.age(41, at(100)); age > 90*time.Second {
		t.Errorf("the data are %v old, but the entry of 10 s was applied", age)
	}
}

// The percentage of a node that catches up counts from the index at which it fell behind.
func TestCatchUpPercent(t *testing.T) {
	var f freshness
	begun := time.Now()
	f.start(1000)
	f.add(confirmation{begun, 1100})
	f.start(1020)
	f.add(confirmation{begun.Add(time.Second), 1200})
	for _, test := range []struct {
		applied raft.Index
		percent int
		since   time.Time
	}{{1000, 0, begun}, {1050, 25, begun}, {1100, 50, begun.Add(time.Second)}, {1200, 100, time.Time{}}, {1300, 100, time.Time{}}} {
		since, behind := f.behindSince(test.applied)
		if percent := f.percent(test.applied); percent != test.percent || since != test.since || behind == since.IsZero() {
			t.Errorf("at index %d: %d %%, behind %v since %v", test.applied, percent, behind, since)
		}
	}
}
