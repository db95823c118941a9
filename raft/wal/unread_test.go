package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// TestUnread runs the scripts in testdata/unread.txt. Each creates a log and prints the result of Open or Repair for
// each page of each segment that the disk may be unable to read.
func TestUnread(t *testing.T) {
	datadriven.RunTest(t, "testdata/unread.txt", func(t *testing.T, d *datadriven.TestData) string {
		entries, size, vote := 0, 0, 0
		d.ScanArgs(t, "entries", &entries)
		d.ScanArgs(t, "size", &size)
		d.MaybeScanArgs(t, "votes", &vote)
		files := newDisk(1)
		if d.HasArg("recycled") {
			files, _ = recycling(t, entries)
		} else {
			w := create(t, files)
			mustAppendMany(t, w, 1, raft.Index(entries), size)
			closeLog(t, w)
		}
		w, r := open(t, files)
		for range vote {
			mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: r.HardState.Term, Vote: 2}})
		}
		if d.HasArg("torn") {
			tear(t, files, w, raft.EntryID{Term: 1, Index: r.Log.Last.Index + 1}, size)
		}
		if d.HasArg("mark") {
			mustMark(t, w)
		}
		closeLog(t, w)
		return eachPage(t, files)
	})
}

// tear appends an entry whose second half is not written. If the segment is a recycled one, old data may follow the
// entry.
func tear(t *testing.T, files *disk, w *wal.WAL, id raft.EntryID, size int) {
	t.Helper()
	e := entry(id.Term, id.Index, size)
	mustAppend(t, w, &raft.Write{HardState: raft.HardState{Term: id.Term}, Entries: []raft.Entry{e}})
	content := files.live[files.segments()[len(files.segments())-1]].live
	begin := bytes.Index(content, e.Data)
	clear(content[begin+size/2:])
}

// eachPage returns the outcome for each page of each segment, if that page is unreadable. Consecutive pages with the
// same outcome share a line.
func eachPage(t *testing.T, files *disk) string {
	var out strings.Builder
	for _, name := range files.segments() {
		fmt.Fprintln(&out, filepath.Base(name))
		first, before := 0, ""
		pages := len(files.live[name].live) / page
		for at := range pages + 1 {
			says := ""
			if at < pages {
				without := files.settled()
				without.live[name].unread = map[int]bool{at: true}
				says = outcome(t, without)
			}
			if says != before && before != "" {
				fmt.Fprintf(&out, "  pages %d to %d: %s\n", first, at-1, before)
			}
			if says != before {
				first, before = at, says
			}
		}
	}
	return out.String()
}

// outcome opens a log, or repairs it for a state machine that has applied no entries.
func outcome(t *testing.T, files *disk) string {
	t.Helper()
	w, r, err := wal.Open(options(files))
	if err == nil {
		closeLog(t, w)
		return fmt.Sprintf("opens with entries up to %d", r.Log.Last.Index)
	}
	var damage *wal.CorruptionError
	if !errors.As(err, &damage) {
		return err.Error()
	}
	says := fmt.Sprintf("damaged from entry %d on", damage.First)
	done, err := wal.Repair(options(files), machineAt(0, 0, 1, 2, 3))
	if errors.Is(err, raft.ErrLost) {
		return says + ", end unknown"
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s, repaired up to %d, lost up to %d", says, done.Last.Index, done.Lost.Index)
}

// A damaged record looks like the end of the log if the records after it are in an unreadable page.
func TestUnreadAfterDamage(t *testing.T) {
	for name, harm := range map[string]func(record []byte){
		"a bit of the header": func(record []byte) { record[24] ^= 1 },
		"a bit of an entry":   func(record []byte) { record[len(record)-1] ^= 1 },
		"zeros":               func(record []byte) { clear(record) },
	} {
		files := newDisk(1)
		w := create(t, files)
		const size, record = 920, 1024 // four records fill a page
		mustAppendMany(t, w, 1, 6, size)
		closeLog(t, w)
		files = files.settled()
		file := files.live[files.segments()[0]]
		harm(file.live[2*page-record : 2*page])
		file.unread = map[int]bool{2: true}
		if got, want := outcome(t, files), "damaged from entry 4 on, end unknown"; got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

// TestUnreadAnywhere proves that an unreadable page never hides an acknowledged record, whether the newest records have
// a marker, are incomplete, or neither. If the log opens, all its pages are writable.
func TestUnreadAnywhere(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(12) {
		chance := rand.New(rand.NewPCG(seed, 22))
		d := newDamaged(t, seed)
		if seed%3 > 0 {
			w, _ := open(t, d.files)
			for _, write := range d.m.writes(t, chance) {
				mustAppend(t, w, write)
				for _, e := range write.Entries {
					d.history[e.ID] = e.Data
				}
			}
			if seed%3 == 2 {
				tear(t, d.files, w, raft.EntryID{Term: d.m.hard.Term, Index: d.m.last() + 1}, 1500)
			}
			closeLog(t, w)
		}
		for _, name := range d.files.segments() {
			for at := range len(d.files.live[name].live) / page {
				try := &damaged{d.files.settled(), d.m, d.history}
				try.files.live[name].unread = map[int]bool{at: true}
				says := try.repair(t, chance)
				outcomes[says]++
				if says == "harmless" {
					fillUp(t, try.files)
				}
				if t.Failed() {
					t.Fatalf("seed %d: page %d of %s: %s", seed, at, name, says)
				}
			}
		}
	}
	for _, want := range []string{"harmless", "refused", "nothing lost", "lost"} {
		if outcomes[want] < 5 {
			t.Errorf("%q happened %d times: %v", want, outcomes[want], outcomes)
		}
	}
}

// fillUp appends entries until the log begins another segment.
func fillUp(t *testing.T, files *disk) {
	t.Helper()
	w, r := open(t, files)
	last := r.Log.Last.Index
	for segments := len(files.segments()); len(files.segments()) == segments; last++ {
		mustAppend(t, w, &raft.Write{HardState: r.HardState, Entries: []raft.Entry{entry(r.HardState.Term, last+1, 700)}})
	}
	closeLog(t, w)
	if w, r = open(t, files.crash()); r.Log.Last.Index != last {
		t.Errorf("the log ends at %v, want %d", r.Log.Last, last)
	}
	closeLog(t, w)
}

// flaky is a disk with transient read errors.
type flaky struct {
	*disk
	chance *rand.Rand
}

type flakyFile struct {
	wal.File
	chance *rand.Rand
}

func (f flaky) Open(name string, flag int) (wal.File, error) {
	file, err := f.disk.Open(name, flag)
	return flakyFile{file, f.chance}, err
}

func (f flakyFile) ReadAt(p []byte, at int64) (int, error) {
	if f.chance.IntN(4) == 0 {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, at)
}

// TestReadErrorPasses proves that a transient read error is not damage.
func TestReadErrorPasses(t *testing.T) {
	files, _ := nineEntries(t)
	for seed := range uint64(20) {
		w, r, err := wal.Open(options(flaky{files, rand.New(rand.NewPCG(seed, 1))}))
		if err != nil || r.Log.Last.Index != 9 {
			t.Fatalf("recovered %v, %v", r.Log.Last, err)
		}
		closeLog(t, w)
	}
}

// headerless is a disk that can read the header of a file only once.
type headerless struct{ *disk }

type headerlessFile struct {
	wal.File
	read *bool
}

func (f headerless) Open(name string, flag int) (wal.File, error) {
	file, err := f.disk.Open(name, flag)
	return headerlessFile{file, new(bool)}, err
}

func (f headerlessFile) ReadAt(p []byte, at int64) (int, error) {
	if at == 0 && *f.read {
		return 0, syscall.EIO
	}
	*f.read = true
	return f.File.ReadAt(p, at)
}

// TestHeaderBecomesUnreadable proves that a header is written again if the disk cannot read it after Open has read it.
func TestHeaderBecomesUnreadable(t *testing.T) {
	files, _ := nineEntries(t)
	w, _, err := wal.Open(options(headerless{files}))
	if err != nil {
		t.Fatal(err)
	}
	closeLog(t, w)
	w, r := open(t, files.crash())
	if r.Log.Last.Index != 9 {
		t.Errorf("recovered %v, want 9 entries", r.Log.Last)
	}
	closeLog(t, w)
}

// TestUnreadDisk proves that a disk with many unreadable pages is not reported as damage to the log.
func TestUnreadDisk(t *testing.T) {
	files := newDisk(1)
	w := create(t, files)
	mustAppendMany(t, w, 1, 1, 100*page)
	closeLog(t, w)
	large := files.live[files.segments()[1]]
	large.unread = map[int]bool{}
	for at := 1; at < 100; at++ {
		large.unread[at] = true
	}
	if _, _, err := wal.Open(options(files)); !errors.Is(err, syscall.EIO) || errors.As(err, new(*wal.CorruptionError)) {
		t.Errorf("Open returned %v", err)
	}
}

// TestUnreadSpare proves that a file with an unreadable page does not become a segment, whether it is from this process
// or an earlier one.
func TestUnreadSpare(t *testing.T) {
	files, last := recycling(t, 395)
	for name, node := range files.live {
		if strings.HasPrefix(filepath.Base(name), "spare") {
			node.unread = map[int]bool{2: true}
		}
	}
	a, o := &scheduler{}, options(files)
	o.Schedule = a.schedule
	w, _ := openWith(t, o)
	for range 200 {
		for a.step() {
		}
		if files.holds("spare.old") {
			files.live[filepath.Join(logDir, "spare.old")].unread = map[int]bool{1: true}
		}
		last++
		mustAppendMany(t, w, last, last, 500)
		mustCompact(t, w, last-1)
	}
	closeLog(t, w)
}
