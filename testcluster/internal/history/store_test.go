package history

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// store is a simulated database that generates histories. Without a defect they are strictly serializable.
type store struct {
	random *rand.Rand
	defect string
	time   int64
	// lists contains the values with their commit times. A snapshot contains all values up to a time.
	lists map[string][]stored
	next  int64
	// seen contains the commit times that each session has seen.
	seen    map[int][]sight
	history []*Transaction
}

type stored struct{ value, committed int64 }

// sight states that a session whose transaction ended at ended has seen all writes up to committed.
type sight struct{ ended, committed int64 }

const (
	simulatedKeys     = 4
	simulatedSessions = 3
	// simulatedValues is the number of values per list before the next list is used.
	simulatedValues = 20
)

// simulate runs count concurrent transactions and commits them in an order that is compatible with their times.
func simulate(seed uint64, count int, defect string) []*Transaction {
	s := &store{random: rand.New(rand.NewPCG(seed, 0)), defect: defect, lists: make(map[string][]stored), seen: make(map[int][]sight)}
	for i := range int64(count) {
		s.time = 10 * (i + 1)
		s.commit()
	}
	s.time += 100
	last := &Transaction{Client: "last", Begin: s.time, End: s.time + 1}
	for key := range s.lists {
		last.Operations = append(last.Operations, Operation{Kind: Read, Key: key, List: s.snapshot(key, s.time)})
	}
	return append(s.history, last)
}

// snapshot returns the content of a list at a time.
func (s *store) snapshot(key string, at int64) (values []int64) {
	for _, v := range s.lists[key] {
		if v.committed <= at {
			values = append(values, v.value)
		}
	}
	return values
}

// commit executes one transaction whose commit time is the current time.
func (s *store) commit() {
	t := &Transaction{Client: "client", Session: s.random.IntN(simulatedSessions), Stale: s.random.IntN(4) == 0}
	t.Begin, t.End = s.time-1-s.random.Int64N(60), s.time+1+s.random.Int64N(60)
	sees := s.time
	if t.Stale {
		// The session permits a snapshot of any time since its last one.
		sees = 0
		for _, known := range s.seen[t.Session] {
			if known.ended < t.Begin {
				sees = max(sees, known.committed)
			}
		}
		sees += s.random.Int64N(s.time - sees + 1)
	}
	if s.defect == "stale" && !t.Stale && s.random.IntN(10) == 0 {
		sees -= 100
	}
	if !t.Stale {
		t.Outcome = Outcome(max(0, s.random.IntN(12)-9))
	}
	done := t.Outcome == Committed || t.Outcome == Unknown && s.random.IntN(2) == 0
	s.operate(t, sees, done)
	if t.Outcome == Committed {
		s.seen[t.Session] = append(s.seen[t.Session], sight{t.End, sees})
	}
	s.history = append(s.history, t)
}

// operate executes the operations of a transaction that sees all writes up to a time. If done is set, its appends are
// committed.
func (s *store) operate(t *Transaction, sees int64, done bool) {
	own, marks := []Operation{}, []int{}
	for range 1 + s.random.IntN(8) {
		o := Operation{Kind: Kind(s.random.IntN(7)), Key: fmt.Sprint(s.random.IntN(simulatedKeys), "/", s.next/simulatedKeys/simulatedValues)}
		switch {
		case o.Kind > Release || t.Stale:
			o.Kind = Read
		case o.Kind > Savepoint && len(marks) == 0:
			o.Kind = Append
		}
		switch o.Kind {
		case Append:
			s.next++
			o.Value = s.next
			own = append(own, o)
		case Read:
			at := sees
			if s.defect == "snapshot isolation" && !t.Stale {
				at = min(sees, t.Begin)
			}
			o.List = s.snapshot(o.Key, at)
			for _, a := range own {
				if a.Key == o.Key {
					o.List = append(o.List, a.Value)
				}
			}
		case Savepoint:
			marks = append(marks, len(own))
		case RollbackTo:
			if s.defect != "savepoint ignored" {
				own = own[:marks[len(marks)-1]]
			}
		case Release:
			marks = marks[:len(marks)-1]
		}
		t.Operations = append(t.Operations, o)
	}
	if s.defect == "aborted and done" && t.Outcome == Aborted {
		done = true
	}
	if done {
		s.keep(own)
	}
}

// keep commits the appends of a transaction.
func (s *store) keep(own []Operation) {
	odd := s.random.IntN(20) == 0
	for n, o := range own {
		v := stored{o.Value, s.time}
		switch {
		case odd && s.defect == "lost":
			continue
		case odd && s.defect == "twice":
			s.lists[o.Key] = append(s.lists[o.Key], v)
		case s.defect == "in parts":
			v.committed += int64(n) * 15
		}
		s.lists[o.Key] = append(s.lists[o.Key], v)
		slices.SortStableFunc(s.lists[o.Key], func(a, b stored) int { return cmp.Compare(a.committed, b.committed) })
	}
}

// Check accepts the histories of a strictly serializable store and finds each defect of a store.
func TestSimulatedStore(t *testing.T) {
	const seeds, count = 30, 300
	for _, test := range []struct {
		defect string
		least  int // minimum number of histories with an anomaly
	}{{"", 0}, {"stale", seeds}, {"snapshot isolation", seeds}, {"savepoint ignored", seeds}, {"aborted and done", seeds},
		{"lost", seeds}, {"twice", seeds}, {"in parts", seeds}} {
		found := 0
		for seed := range uint64(seeds) {
			anomalies := Check(simulate(seed, count, test.defect))
			if len(anomalies) > 0 {
				found++
			}
			if test.defect == "" && len(anomalies) > 0 {
				t.Fatalf("seed %d: %v", seed, anomalies[0])
			}
		}
		if found < test.least {
			t.Errorf("%s: found in %d of %d histories", test.defect, found, seeds)
		}
	}
}

// BenchmarkCheck measures the check of a long history.
func BenchmarkCheck(b *testing.B) {
	history := simulate(1, 100_000, "")
	for b.Loop() {
		if anomalies := Check(history); len(anomalies) > 0 {
			b.Fatal(anomalies[0])
		}
	}
}
