package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// TestTornTail proves that a last record that is truncated at any byte is removed, and that the log continues from
// there.
func TestTornTail(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, 1, 100)}})
	segment := files.segments()[0]
	before := slices.Clone(files.live[segment].live)
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 2, Vote: 9}, Entries: []raft.Entry{entry(2, 2, 100), entry(2, 3, 30)}})
	whole := slices.Clone(files.live[segment].live)
	closeLog(t, w)
	begin, end := 0, len(whole)
	for before[begin] == whole[begin] {
		begin++
	}
	for whole[end-1] == 0 {
		end--
	}
	for cut := begin; cut < end; cut++ {
		content := slices.Clone(whole)
		clear(content[cut:])
		files.live[segment].live = content
		w, r, err := wal.Open(options(files))
		if err != nil {
			t.Fatalf("cut at %d of %d: %v", cut-begin, end-begin, err)
		}
		if r.Log.Last.Index != 1 || r.HardState.Term != 1 {
			t.Fatalf("cut at %d of %d: recovered %v and term %d", cut-begin, end-begin, r.Log.Last, r.HardState.Term)
		}
		mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 3}, Entries: []raft.Entry{entry(3, 2, 10)}})
		closeLog(t, w)
		if w, r, err = wal.Open(options(files)); err != nil || r.Log.Last != (raft.EntryID{Term: 3, Index: 2}) || r.TornBytes != 0 {
			t.Fatalf("after a cut at %d: recovered %v, %d bytes torn, %v", cut-begin, r.Log.Last, r.TornBytes, err)
		}
		closeLog(t, w)
	}
}

// TestDamage proves that damage to durable data is never ignored. The error contains segment, offset and index.
func TestDamage(t *testing.T) {
	const entries, size = 1000, 64
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, entries, size)
	mustMark(t, w)
	closeLog(t, w)
	place := func(index int) (segment string, offset int) {
		mark := []byte(fmt.Sprintf("1/%d", index))
		for _, name := range files.segments() {
			if at := bytes.Index(files.live[name].live, append(mark, byte(index))); at >= 0 {
				return name, at
			}
		}
		t.Fatalf("there is no entry %d", index)
		return "", 0
	}
	const header = 88 + 16
	for _, c := range []struct {
		what   string
		index  int
		damage func(b []byte, at int)
	}{
		{"a flipped bit of a payload", 500, func(b []byte, at int) { b[at+20] ^= 1 }},
		{"a flipped bit of a length", 500, func(b []byte, at int) { b[at-header+4] ^= 8 }},
		{"16 zeroed bytes", 500, func(b []byte, at int) { clear(b[at-16 : at]) }},
		{"a zeroed sector", 500, func(b []byte, at int) { clear(b[at/sector*sector : at/sector*sector+sector]) }},
		{"a lost write in the middle", 500, func(b []byte, at int) { clear(b[at-header : at-header+header+size]) }},
		{"a flipped bit of the newest batch", entries, func(b []byte, at int) { b[at] ^= 1 }},
	} {
		t.Run(c.what, func(t *testing.T) {
			name, at := place(c.index)
			saved := slices.Clone(files.live[name].live)
			defer func() { files.live[name].live = saved }()
			c.damage(files.live[name].live, at)
			_, _, err := wal.Open(options(files))
			var corruption *wal.CorruptionError
			if !errors.As(err, &corruption) {
				t.Fatalf("open returned %v, want a CorruptionError", err)
			}
			if corruption.Segment != filepath.Base(name) || int(corruption.First) > c.index || c.index-int(corruption.First) > 8 {
				t.Errorf("it names %s from index %d, want %s and %d", corruption.Segment, corruption.First, filepath.Base(name), c.index)
			}
		})
	}
}

// TestDamagedSegments proves that a damaged header, a truncated file and a missing segment are detected.
func TestDamagedSegments(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, 300, 100)
	closeLog(t, w)
	t.Run("a short file", func(t *testing.T) {
		node := files.live[files.segments()[1]]
		saved := node.live
		node.live = node.live[:4000]
		defer func() { node.live = saved }()
		if _, _, err := wal.Open(options(files)); !errors.As(err, new(*wal.CorruptionError)) {
			t.Errorf("a file without a complete header: %v", err)
		}
	})
	t.Run("a newest file without its end", func(t *testing.T) {
		name := files.segments()[len(files.segments())-1]
		node := files.live[name]
		saved := node.live
		defer func() { node.live = saved }()
		for _, size := range []int{4096, 5000, len(saved) - 1, len(saved) + 1} {
			node.live = append(slices.Clone(saved), 0)[:size]
			var corruption *wal.CorruptionError
			if _, r, err := wal.Open(options(files)); !errors.As(err, &corruption) || corruption.Segment != filepath.Base(name) {
				t.Errorf("cut to %d of %d bytes: recovered %v, %v", size, len(saved), r.Log.Last, err)
			}
		}
	})
	t.Run("a header", func(t *testing.T) {
		name := files.segments()[1]
		files.live[name].live[20] ^= 1
		defer func() { files.live[name].live[20] ^= 1 }()
		if _, _, err := wal.Open(options(files)); err == nil {
			t.Error("a damaged header was accepted")
		}
	})
	t.Run("a missing segment", func(t *testing.T) {
		name := files.segments()[1]
		saved := files.live[name]
		delete(files.live, name)
		defer func() { files.live[name] = saved }()
		if _, _, err := wal.Open(options(files)); err == nil {
			t.Error("a missing segment was not detected")
		}
	})
}

// TestRot proves that reading an entry that was damaged after the log was opened returns an error.
func TestRot(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, 100, 100) // more than the cache holds
	content := files.live[files.segments()[0]].live
	content[bytes.Index(content, []byte("1/5"))+50] ^= 1
	if _, err := w.Entries(4, 4, 1000); err != nil {
		t.Errorf("reading the intact entry 4: %v", err)
	}
	var corruption *wal.CorruptionError
	if _, err := w.Entries(5, 5, 1000); !errors.As(err, &corruption) || corruption.First != 5 {
		t.Errorf("reading a damaged entry: %v", err)
	}
	closeLog(t, w)
}

// FuzzOpen proves that no content of a segment makes Open panic or hang, even with valid checksums. All entries of a
// log that it opens are readable.
func FuzzOpen(f *testing.F) {
	files := newDisk(1)
	w := create(f, files)
	mustAppend(f, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, 1, 30)}})
	mustAppend(f, w, &raft.Write{HardState: raft.HardState{Term: 2}, TruncateFrom: 1, Entries: []raft.Entry{entry(2, 1, 3)}})
	closeLog(f, w)
	name := files.segments()[0]
	whole := files.live[name].live
	f.Add(4096, []byte{})
	f.Add(4100, []byte{1, 2, 3})
	f.Add(0, []byte("rsqldwal"))
	f.Add(56, bytes.Repeat([]byte{0xff}, 8))       // index of the segment's base
	f.Add(4096+64, bytes.Repeat([]byte{0xff}, 24)) // truncation and previous entry of a record
	f.Add(4096+12, []byte{0xff, 0xff, 0xff, 0xff}) // number of its entries
	f.Add(4096+96, []byte{0xff, 0xff, 0xff, 0xff}) // length of an entry
	f.Add(4096+100, []byte{byte(raft.EntryConfiguration)})
	f.Fuzz(func(t *testing.T, at int, b []byte) {
		content := slices.Clone(whole)
		if at < 0 || at > len(content) {
			return
		}
		copy(content[at:], b)
		openAny(t, name, slices.Clone(content))
		openAny(t, filepath.Join(logDir, wal.Reseal(content)), content)
	})
}

func openAny(t *testing.T, name string, content []byte) {
	t.Helper()
	files := newDisk(1)
	files.live[name] = &inode{live: content, dirty: map[int]bool{}}
	w, r, err := wal.Open(options(files))
	if err != nil {
		return
	}
	first, last := w.Bounds()
	if n := raft.Index(len(all(t, w))); n != last+1-first || r.Log.Last.Index != last {
		t.Fatalf("%d entries of %d to %d were read, and Open returned %v", n, first, last, r.Log.Last)
	}
	closeLog(t, w)
}

// TestStaleRecord proves that an older record of the same segment at the position of another one is damage. The records
// contain only votes, so that no index reveals it.
func TestStaleRecord(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	for vote := raft.ID(1); vote <= 4; vote++ {
		mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1, Vote: vote}})
	}
	closeLog(t, w)
	content := files.live[files.segments()[0]].live
	copy(content[4096+2*88:4096+3*88], content[4096:])
	var corruption *wal.CorruptionError
	if _, r, err := wal.Open(options(files)); !errors.As(err, &corruption) || corruption.Offset != 4096+2*88 {
		t.Errorf("recovered %+v, %v", r.HardState, err)
	}
}

// TestDamageBeforeEmptySegment proves that damage to the last record of a segment is detected even if the next segment
// contains only a header.
func TestDamageBeforeEmptySegment(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, 10, 1000)
	first := files.segments()[0]
	end := len(bytes.TrimRight(files.live[first].live, "\x00"))
	files.failOn("write", "0001.wal")
	if err := appendMany(w, 11, 11, 2000); !errors.Is(err, errDisk) || len(files.segments()) != 2 {
		t.Fatalf("there is no empty segment: %v", err)
	}
	closeLog(t, w)
	files.set(nil)
	clear(files.live[first].live[end-1000 : end])
	if _, r, err := wal.Open(options(files)); !errors.As(err, new(*wal.CorruptionError)) {
		t.Errorf("recovered %v, %v", r.Log.Last, err)
	}
}

// TestAnyByte proves that damage to any byte of the files is detected or has no effect.
func TestAnyByte(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	files, m := newDisk(1), &model{}
	w := create(t, files)
	chance := rand.New(rand.NewPCG(1, 10))
	for len(files.segments()) < 3 {
		mustAppend(t, w, m.writes(t, chance)...)
	}
	mustMark(t, w)
	closeLog(t, w)
	for _, name := range files.segments() {
		node := files.live[name]
		for at := chance.IntN(13); at < len(node.live); at += 1 + chance.IntN(25) {
			saved := slices.Clone(node.live)
			end := len(saved) - 4096 - 88 // without the markers, one of which may be lost
			for ; saved[end+87] == 0; end-- {
			}
			node.live[at] ^= byte(1 + chance.IntN(255))
			w, r, err := wal.Open(options(files))
			if err == nil {
				if at < end {
					t.Errorf("damage to byte %d of %s was not detected", at, name)
				}
				m.compare(t, w, &r)
				closeLog(t, w)
			} else if !errors.As(err, new(*wal.CorruptionError)) {
				t.Fatalf("byte %d of %s: %v", at, name, err)
			}
			node.live = saved
		}
	}
}

// TestStoredSegment proves that the bytes of a segment that a client has stored in an entry of the same segment do not
// count as records after damage if the entry is incomplete.
func TestStoredSegment(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry(1, 1, 100)}})
	name := files.segments()[0]
	e := entry(1, 2, 0)
	e.Data = slices.Clone(files.live[name].live[:6000]) // its records have aligned offsets here too
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{e}})
	closeLog(t, w)
	files.live[name].live[4096+220] ^= 1 // in the newest record, which has no marker
	w, r := open(t, files)
	if r.Log.Last.Index != 1 || r.TornBytes == 0 {
		t.Errorf("recovered %v, %d bytes torn", r.Log.Last, r.TornBytes)
	}
	closeLog(t, w)
}

// TestLostPage proves that the loss of the page with the newest records and their marker is detected. An undamaged log
// whose markers are in two pages has no incomplete end.
func TestLostPage(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	for vote := raft.ID(1); vote <= 9; vote++ {
		mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: 1, Vote: vote}})
	}
	mustMark(t, w)
	closeLog(t, w)
	w, r := open(t, files.settled())
	if r.TornBytes != 0 {
		t.Errorf("%d bytes are torn", r.TornBytes)
	}
	closeLog(t, w)
	clear(files.live[files.segments()[0]].live[4096:8192])
	if _, r, err := wal.Open(options(files)); !errors.As(err, new(*wal.CorruptionError)) {
		t.Fatalf("recovered %+v, %v", r.HardState, err)
	}
	if _, err := wal.Repair(options(files), machineAt(0, 0, 1, 2, 3)); err != nil {
		t.Fatal(err)
	}
	if _, r := openOnce(t, files); r.HardState != (raft.HardState{Term: 1, Vote: 9}) {
		t.Errorf("recovered %+v", r.HardState)
	}
}

// TestLostNewestSegment proves that the loss of the newest segments is detected.
func TestLostNewestSegment(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, 100, 300)
	closeLog(t, w)
	for names := files.segments(); len(names) > 1; names = files.segments() {
		delete(files.live, names[len(names)-1])
		_, r, err := wal.Open(options(files))
		if !errors.As(err, new(*wal.CorruptionError)) {
			t.Fatalf("without %s the log ends at %v, %v", names[len(names)-1], r.Log.Last, err)
		}
		if _, err := wal.Repair(options(files), machineAt(1, 1, 1, 2, 3)); !errors.Is(err, raft.ErrLost) {
			t.Errorf("without %s Repair returned %v", names[len(names)-1], err)
		}
	}
}

// FuzzRepair proves that no bytes after a valid record, or in place of one, make Inspect, Repair or AcceptLoss panic or
// hang. Inspect finds damage exactly if Open does, and Open accepts a repaired log.
func FuzzRepair(f *testing.F) {
	files, segment := nineEntries(f)
	whole := files.live[segment].live
	second := len(whole) - 4096
	f.Add(4096, []byte{})
	f.Add(4400, []byte{1, 2, 3})
	f.Add(12, []byte("0\xf8|?y")) // another length and another cluster
	f.Add(72, []byte{1})
	f.Add(4207, []byte("0")) // resealed, a valid record has an invalid configuration
	f.Add(4096+200, make([]byte, 3000))
	f.Add(second, make([]byte, 88))
	f.Add(second+24, bytes.Repeat([]byte{0xff}, 8))
	f.Add(4096+150, bytes.Clone(whole[4096:4400]))
	f.Fuzz(func(t *testing.T, at int, b []byte) {
		content := slices.Clone(whole)
		if at < 0 || at > len(content) {
			return
		}
		copy(content[at:], b)
		repairAny(t, segment, slices.Clone(content))
		repairAny(t, filepath.Join(logDir, wal.Reseal(content)), content)
	})
}

func repairAny(t *testing.T, name string, content []byte) {
	t.Helper()
	files := newDisk(1)
	files.live[name] = &inode{live: content, dirty: map[int]bool{}}
	i, errInspect := wal.Inspect(files, logDir)
	o := options(files)
	if i.Node != 0 { // Inspect reads the log of any node, and the others only their own
		o.Cluster, o.Node = i.Cluster, i.Node
	}
	w, _, err := wal.Open(o)
	if err == nil {
		closeLog(t, w)
		if errInspect != nil || i.Damage != nil {
			t.Fatalf("Open found no damage, and Inspect returned %v, %v", i.Damage, errInspect)
		}
		return
	}
	if damaged := errors.As(err, new(*wal.CorruptionError)); errInspect == nil && damaged != (i.Damage != nil) {
		t.Fatalf("Open returned %v, and Inspect %v", err, i.Damage)
	}
	for _, repair := range []func(wal.Options, raft.Base) (wal.Repaired, error){wal.Repair, wal.AcceptLoss} {
		if _, err := repair(o, machineAt(4, 3, 1, 2, 3)); err != nil {
			continue
		}
		w, _, err := wal.Open(o)
		if err != nil {
			t.Fatalf("opening a repaired log: %v", err)
		}
		all(t, w)
		closeLog(t, w)
		return
	}
}
