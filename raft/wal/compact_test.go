package wal_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// TestCompact proves that a compaction deletes whole segments and no entry after the index. The remaining log contains
// the base and the configuration of the deleted segments.
func TestCompact(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{configuration(t, 1, 1, 1, 2, 3)}})
	for i := raft.Index(2); i <= 400; i++ {
		mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 2, Vote: 2}, Entries: []raft.Entry{entry(2, i, 100)}})
	}
	before := len(files.segments())
	mustCompact(t, w, 200)
	if after := len(files.segments()); after >= before {
		t.Errorf("%d segments before and %d after", before, after)
	}
	first, last := w.Bounds()
	if first > 201 || first < 50 || last != 400 {
		t.Errorf("the log holds %d to %d", first, last)
	}
	if _, err := w.Entries(first-1, first, 100); !errors.Is(err, wal.ErrCompacted) {
		t.Errorf("reading a compacted entry returned %v", err)
	}
	closeLog(t, w)
	w, r := open(t, files)
	if r.Log.Base != (raft.EntryID{Term: 2, Index: first - 1}) || r.HardState != (raft.HardState{Term: 2, Vote: 2}) ||
		!reflect.DeepEqual(r.Log.BaseConfiguration, raft.ConfigurationAt{Index: 1, Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}) {
		t.Errorf("recovered %+v", r)
	}
	closeLog(t, w)
}

// crossing creates a log in which a truncation removed the base of a segment. The header of this segment contains an
// entry and a configuration that are no longer in the log. Index 200 is committed.
func crossing(t *testing.T, files *disk) (*wal.WAL, *model) {
	t.Helper()
	m := &model{}
	w := create(t, files)
	add := func(write *raft.Write) {
		m.apply(write)
		mustAppend(t, w, write)
	}
	one := func(term raft.Term, index raft.Index) *raft.Write {
		return &raft.Write{HardState: raft.HardState{Term: term}, Entries: []raft.Entry{entry(term, index, 300)}}
	}
	add(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{configuration(t, 1, 1, 1, 2, 3)}})
	next := raft.Index(2)
	for ; len(files.segments()) < 3; next++ {
		add(one(1, next))
	}
	add(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{configuration(t, 1, next, 4, 5, 6)}})
	for next++; len(files.segments()) < 5; next++ {
		add(one(1, next))
	}
	cut := one(2, 40) // in the second segment
	cut.TruncateFrom = 40
	add(cut)
	for next = 41; next <= 220; next++ {
		add(one(2, next))
	}
	return w, m
}

// TestCompactAfterTruncation proves that a log never begins with a segment whose header contains truncated entries, and
// that Open finishes a compaction that a crash interrupted.
func TestCompactAfterTruncation(t *testing.T) {
	for _, through := range []raft.Index{60, 90, 150, 180, 200} {
		for removals := range 8 {
			for seed := range uint64(2) {
				files := newDisk(seed)
				w, m := crossing(t, files)
				count := 0
				files.set(func(op, _ string) error {
					if op == "remove" {
						count++
					}
					if count > removals {
						return errDisk
					}
					return nil
				})
				m.through = through
				err := w.Compact(through)
				if err != nil && !errors.Is(err, errDisk) {
					t.Fatal(err)
				}
				m.compare(t, w, nil)
				closeLog(t, w)
				files.set(nil)
				w, r := open(t, files.crash())
				m.compare(t, w, &r)
				closeLog(t, w)
			}
		}
	}
}

// TestCompactFails proves that files are deleted in order, even if a deletion fails, and that none is deleted after a
// failed sync of the directory. The log can be opened in all cases.
func TestCompactFails(t *testing.T) {
	for _, op := range []string{"remove", "syncdir"} {
		files, m := newDisk(1), &model{}
		w := create(t, files)
		for i := raft.Index(1); i <= 500; i++ {
			write := &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, i, 200)}}
			m.apply(write)
			mustAppend(t, w, write)
		}
		all := len(files.segments())
		files.failOn(op, "")
		for _, m.through = range []raft.Index{100, 200} {
			if err := w.Compact(m.through); !errors.Is(err, errDisk) {
				t.Errorf("%s fails and Compact returned %v", op, err)
			}
		}
		m.compare(t, w, nil)
		files.set(nil)
		m.through = 300
		err := w.Compact(m.through)
		left := len(files.segments())
		if op == "remove" && (err != nil || left > all-4) || op == "syncdir" && (!errors.Is(err, errDisk) || left != all-1) {
			t.Errorf("after a failed %s, Compact returned %v and leaves %d of %d files", op, err, left, all)
		}
		closeLog(t, w)
		w, r := open(t, files)
		m.compare(t, w, &r)
		closeLog(t, w)
	}
}

// TestAbove proves that the result of Above is sufficient to reach the requested size and removes no unnecessary
// segment. Size is the size of all files without the spare and the reserve.
func TestAbove(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	for index := raft.Index(1); len(files.segments()) < 12; index++ {
		mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, index, 300+int(index)%100*300)}})
	}
	size := func() (sum int64) {
		for _, name := range files.segments() {
			sum += int64(len(files.live[name].live))
		}
		return sum
	}
	for limit := w.Size(); len(files.segments()) > 1; limit -= 1 << 10 {
		before, segments := size(), len(files.segments())
		if before != w.Size() {
			t.Fatalf("the files have %d bytes, Size returned %d", before, w.Size())
		}
		through := w.Above(limit)
		if (through == 0) != (before <= limit) || w.Frees(through) != (through != 0) {
			t.Fatalf("the log has %d bytes, the limit is %d, and Above returned %d", before, limit, through)
		}
		mustCompact(t, w, through)
		if after := size(); after > limit && len(files.segments()) > 1 || segments-len(files.segments()) > 1 {
			t.Fatalf("%d of %d segments remain, with %d bytes, the limit is %d", len(files.segments()), segments, after, limit)
		}
	}
	closeLog(t, w)
	if w, _ = open(t, files); w.Size() != size() {
		t.Errorf("the files have %d bytes, Size returned %d after a start", size(), w.Size())
	}
	closeLog(t, w)
}

// TestAboveAfterTruncation proves that Above also reaches the requested size if the log was truncated below the bases of
// segments, with which it cannot begin.
func TestAboveAfterTruncation(t *testing.T) {
	for seed := range uint64(100) {
		files, term, next := newDisk(seed), raft.Term(1), raft.Index(1)
		w := create(t, files)
		chance := rand.New(rand.NewPCG(seed, 14))
		for len(files.segments()) < 12 {
			write := &raft.Write{}
			if chance.IntN(20) == 0 {
				term, next = term+1, next-min(next-1, raft.Index(chance.IntN(60)))
				write.TruncateFrom = next
			}
			write.HardState, write.Entries = raft.HardState{Term: term}, []raft.Entry{entry(term, next, 3000)}
			mustAppend(t, w, write)
			next++
		}
		limit := w.Size() * int64(1+chance.IntN(9)) / 10
		mustCompact(t, w, w.Above(limit))
		if after := w.Size(); after > limit {
			mustCompact(t, w, next-1)
			if w.Size() < after {
				t.Errorf("seed %d: %d bytes remain, the limit is %d, and %d are possible", seed, after, limit, w.Size())
			}
		}
		closeLog(t, w)
	}
}

// TestBehind proves that the result of Behind keeps segments of at least the requested size in addition to the active
// one, and no unnecessary segment.
func TestBehind(t *testing.T) {
	files, m := newDisk(1), &model{}
	w := create(t, files)
	chance := rand.New(rand.NewPCG(1, 13))
	for len(files.segments()) < 6 {
		mustAppend(t, w, m.writes(t, chance)...)
	}
	whole := w.Size()
	if index := w.Behind(whole); index != 0 {
		t.Errorf("Behind returned %[2]d for the whole size of %[1]d bytes", whole, index)
	}
	last := raft.Index(math.MaxUint64)
	for keep := int64(1); keep < whole; keep += 1 << 10 {
		index := w.Behind(keep)
		if index > last {
			t.Errorf("Behind(%d) returned %d, but %d for fewer bytes", keep, index, last)
		}
		last = index
	}
	newest := w.Size()
	mustCompact(t, w, w.Behind(1))
	if n := len(files.segments()); n > 3 || w.Size() >= newest {
		t.Errorf("%d segments remain", n)
	}
	closeLog(t, w)
}

func TestRotate(t *testing.T) {
	files, hard := newDisk(1), raft.HardState{Term: 1, Vote: 2}
	w := create(t, files)
	mustAppend(t, w, &raft.Write{HardState: hard, Entries: []raft.Entry{configuration(t, 1, 1, 1, 2), entry(1, 2, 100)}})
	for _, through := range []raft.Index{0, 0, 2} {
		if last, err := w.Rotate(); last != 2 || err != nil {
			t.Fatalf("got %d, %v", last, err)
		}
		mustCompact(t, w, through)
		closeLog(t, w)
		var r wal.Recovered
		w, r = open(t, files)
		if r.Log.Base.Index != through || r.Log.Last.Index != 2 || r.HardState != hard {
			t.Errorf("recovered %+v", r)
		}
	}
	mustAppend(t, w, &raft.Write{HardState: hard, Entries: []raft.Entry{entry(1, 3, 100)}})
	closeLog(t, w)
}
