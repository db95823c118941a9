package wal_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// lifetime is the expected state of a log, from Create until the disk fails.
type lifetime struct {
	created bool
	// before contains all acknowledged writes, after also the interrupted one.
	before, after *model
}

// runLifetime executes random operations. It ends with an error of the disk, or after the given number of steps.
func runLifetime(t *testing.T, files *disk, seed uint64, steps int) lifetime {
	t.Helper()
	chance := rand.New(rand.NewPCG(seed, 3))
	a, o := &scheduler{}, options(files)
	o.Schedule = a.schedule
	s := lifetime{before: &model{snapshots: true}, after: &model{}}
	w, err := wal.Create(o)
	if s.created = err == nil; !s.created {
		return s.died(t, err)
	}
	for range steps {
		if chance.IntN(2) == 0 {
			a.step()
		}
		switch n := chance.IntN(16); {
		case n < 12:
			s.after = s.before.clone()
			if err = w.Append(s.after.writes(t, chance)...); err == nil {
				s.before = s.after
			}
		case n < 13:
			err = w.Mark()
		case n < 15:
			s.before.through += raft.Index(chance.IntN(int(s.before.last()-s.before.through) + 1))
			s.after = s.before
			err = w.Compact(s.before.through)
		default:
			closeLog(t, w)
			if w, _, err = wal.Open(o); err != nil {
				return s.died(t, err)
			}
		}
		if err != nil {
			closeLog(t, w)
			return s.died(t, err)
		}
	}
	closeLog(t, w)
	return s
}

func (s lifetime) died(t *testing.T, err error) lifetime {
	t.Helper()
	if !errors.Is(err, errDisk) {
		t.Fatalf("the log returned an error without a fault of the disk: %v", err)
	}
	return s
}

// survives opens the log after a crash and checks that no acknowledged write is lost, also after the next power
// failure.
func (s lifetime) survives(t *testing.T, files *disk, chance *rand.Rand) {
	t.Helper()
	if len(files.segments()) == 0 && !s.created {
		w := create(t, files)
		closeLog(t, w)
	}
	// The second crash is during recovery, the third after it.
	files.dieAfter(chance.IntN(8))
	w, _, err := wal.Open(options(files))
	if err == nil {
		closeLog(t, w)
	} else {
		s.died(t, err)
	}
	files.set(nil)
	if chance.IntN(2) == 0 {
		files = files.crash()
	}
	w, r := open(t, files)
	m := s.before
	if err := m.differs(w, &r); err != nil {
		m = s.after
		if other := m.differs(w, &r); other != nil {
			t.Fatalf("the log differs from the model without the last write (%v) and with it (%v)", err, other)
		}
	}
	closeLog(t, w)
	files = files.crash()
	w, r = open(t, files)
	m.compare(t, w, &r)
	m = m.clone()
	for range 5 {
		mustAppend(t, w, m.writes(t, chance)...)
	}
	closeLog(t, w)
	w, r = open(t, files.crash())
	m.compare(t, w, &r)
	closeLog(t, w)
}

// TestCrashAnywhere proves that a crash or kill before any operation on the disk loses no acknowledged write. An
// interrupted write is in the log completely or not at all, and everything that Open returned survives the next crash.
func TestCrashAnywhere(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for seed := range uint64(4) {
		whole := newDisk(seed)
		asked := whole.dieAfter(1 << 30)
		runLifetime(t, whole, seed, 40)
		for at := range asked() {
			chance := rand.New(rand.NewPCG(seed, uint64(at)))
			files := newDisk(seed<<32 | uint64(at))
			files.dieAfter(at)
			s := runLifetime(t, files, seed, 40)
			files.set(nil)
			if chance.IntN(4) > 0 { // otherwise the process is killed, and its writes remain
				files = files.crash()
			}
			s.survives(t, files, chance)
			if t.Failed() {
				t.Fatalf("seed %d, crash before operation %d", seed, at)
			}
		}
	}
}

// TestCrashBehindMarker proves that the loss of a marker, which is not durable, together with an incomplete write after
// it does not look like damage.
func TestCrashBehindMarker(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for seed := range uint64(300) {
		files, m := newDisk(seed), &model{}
		w := create(t, files)
		chance := rand.New(rand.NewPCG(seed, 4))
		for range chance.IntN(60) {
			write := &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, m.last()+1, 300+chance.IntN(600))}}
			m.apply(write)
			mustAppend(t, w, write)
			mustMark(t, w)
		}
		after := m.clone()
		files.failOn("sync", ".wal")
		write := &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, m.last()+1, 1500)}}
		after.apply(write)
		if err := w.Append(write); err == nil {
			m = after // the failed sync was that of a new segment, which has no name yet
		}
		closeLog(t, w)
		lifetime{true, m, after}.survives(t, files.crash(), chance)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// TestKilledWrite proves that a record that a killed process wrote and did not sync is durable when Open returns it.
func TestKilledWrite(t *testing.T) {
	for seed := range uint64(40) {
		files := newDisk(seed)
		w := create(t, files)
		files.failOn("sync", "")
		if err := w.Append(&raft.Write{HardState: raft.HardState{Term: 7, Vote: 2}, Entries: []raft.Entry{entry(7, 1, 900)}}); err == nil {
			t.Fatal("the sync did not fail")
		}
		closeLog(t, w)
		files.set(nil)
		w, r := open(t, files)
		if r.HardState.Vote != 2 {
			t.Fatal("the write is missing")
		}
		closeLog(t, w)
		w, r = open(t, files.crash())
		if r.HardState.Vote != 2 || r.Log.Last.Index != 1 {
			t.Fatalf("seed %d: Open returned a vote and an entry that the next power failure removed: %+v", seed, r)
		}
		closeLog(t, w)
	}
}

// TestFailedSync proves that a readable record whose sync failed is durable when Open returns it, although no later
// sync writes it. Further records after it do not make the log look damaged after a power failure.
func TestFailedSync(t *testing.T) {
	for seed := range uint64(40) {
		for _, goesOn := range []bool{false, true} {
			files, m := newDisk(seed), &model{}
			write := func(w *wal.WAL, size int) error {
				next := &raft.Write{HardState: raft.HardState{Term: 7, Vote: 2}, Entries: []raft.Entry{entry(7, m.last()+1, size)}}
				m.apply(next)
				return w.Append(next)
			}
			w := create(t, files)
			if err := write(w, 900); err != nil {
				t.Fatal(err)
			}
			files.failOn("sync", "")
			if err := write(w, 1300); !errors.Is(err, errDisk) {
				t.Fatalf("the sync failed and Append returned %v", err)
			}
			closeLog(t, w)
			files.set(nil)
			w, r := open(t, files)
			m.compare(t, w, &r)
			if goesOn {
				if err := write(w, 100); err != nil {
					t.Fatal(err)
				}
			}
			closeLog(t, w)
			w, r = open(t, files.crash())
			m.compare(t, w, &r)
			closeLog(t, w)
		}
	}
}

// TestKilledBegin proves that a segment whose name was not durable when the process was killed does not disappear
// together with records that the next process has acknowledged.
func TestKilledBegin(t *testing.T) {
	for seed := range uint64(40) {
		files, m := newDisk(seed), &model{}
		w := create(t, files)
		write := func() *raft.Write {
			return &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, m.last()+1, 900)}}
		}
		files.set(func(op, _ string) error {
			if op == "syncdir" && len(m.entries) > 0 {
				return errDisk
			}
			return nil
		})
		for {
			next := write()
			if w.Append(next) != nil {
				break
			}
			m.apply(next)
		}
		closeLog(t, w)
		files.set(nil)
		w, _ = open(t, files)
		next := write()
		mustAppend(t, w, next)
		m.apply(next)
		closeLog(t, w)
		w, r := open(t, files.crash())
		m.compare(t, w, &r)
		closeLog(t, w)
	}
}

// TestTornBeforeRoll proves that an incomplete record at the end of a segment is removed, and that the log continues in
// the next one.
func TestTornBeforeRoll(t *testing.T) {
	for seed := range uint64(60) {
		files, m := newDisk(seed), &model{}
		w := create(t, files)
		write := func(size int) *raft.Write {
			return &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, m.last()+1, size)}}
		}
		for range 6 { // of 1,104 bytes each
			next := write(1000)
			m.apply(next)
			mustAppend(t, w, next)
		}
		if len(files.segments()) != 1 {
			t.Fatal("the first segment is too small for this test")
		}
		files.failOn("sync", ".wal")
		torn := write(smallSegments - 2*4096 - 6*1104 - 88 - 104) // only a marker fits after it
		after := m.clone()
		after.apply(torn)
		if err := w.Append(torn); err == nil || len(files.segments()) != 1 {
			t.Fatalf("the record went to another segment: %v", err)
		}
		closeLog(t, w)
		lifetime{true, m, after}.survives(t, files.crash(), rand.New(rand.NewPCG(seed, 5)))
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}
