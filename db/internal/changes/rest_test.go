package changes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// expectDescriptors checks how many files of a log are open in this process. Only Linux tells.
func expectDescriptors(t *testing.T, l *Log, most int) {
	t.Helper()
	if runtime.GOOS != "linux" {
		return
	}
	links, err := filepath.Glob("/proc/self/fd/*")
	if err != nil || len(links) == 0 {
		t.Fatalf("descriptors: %v, %v", links, err)
	}
	count := 0
	for _, link := range links {
		if path, err := os.Readlink(link); err == nil && strings.HasPrefix(path, l.config.Dir) { // that of Glob is closed
			count++
		}
	}
	if count > most {
		t.Errorf("%d files are open, want at most %d", count, most)
	}
}

// A log with many files keeps one descriptor, and none while it rests. A waiting reader continues afterwards.
func TestRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, Config{MaxBytes: 16 << 10})
		l.Publish(0, time.Hour)
		r, err := l.Read(1)
		if err != nil {
			t.Fatal(err)
		}
		var seen uint64
		var ended error
		go func() {
			for ended == nil {
				var f Frame
				f, ended = r.Next(t.Context())
				seen = max(seen, f.Last)
			}
		}()
		for i := range uint64(20) {
			l.record(i+1, strings.Repeat("x", 400))
			synctest.Wait()
			expectDescriptors(t, l, 1)
			l.Rest()
			l.Publish(i+1, time.Hour)
			expectDescriptors(t, l, 0)
			if seen != i+1 || cap(l.batch)+cap(l.frame) > 0 {
				t.Fatalf("after entry %d the reader is at %d, and the buffers have %d bytes", i+1, seen, cap(l.batch)+cap(l.frame))
			}
		}
		if len(l.files) < 5 {
			t.Errorf("there are only %d files", len(l.files))
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); !errors.Is(ended, ErrClosed) {
			t.Errorf("the reader of a closed log: %v", ended)
		}
	})
}

// A reader does not take a new file for the removed one that had its path.
func TestPathIsUsedAgain(t *testing.T) {
	l := open(t, Config{})
	l.Publish(0, time.Hour)
	l.record(1, strings.Repeat("a", 2*partBytes))
	r, err := l.ReadInParts(1)
	if err != nil {
		t.Fatal(err)
	}
	f, _, err := r.TryNext()
	if err != nil {
		t.Fatal(err)
	}
	l.Publish(0, 0)
	l.Publish(0, time.Hour)
	l.record(1, strings.Repeat("b", 2*partBytes))
	for _, err = range f.All() {
	}
	if !errors.Is(err, ErrInterrupted) {
		t.Errorf("an event of the removed file: %v", err)
	}
}

// The indexes between the entries of a database belong to others. From every index, also after the last entry, a reader gets the
// entries that a list has, whether the log rests, is opened again, loses commits or skips entries by a snapshot.
func TestIndexesOfOtherDatabases(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l := open(t, Config{MaxBytes: 16 << 10})
	// entries contains the index before the recorded range, and those within it.
	entries, gaps := []uint64{40}, 0
	l.Publish(40, time.Hour)
	for range 150 {
		applied := entries[len(entries)-1]
		next := applied + 1 + random.Uint64N(9)
		switch random.IntN(30) {
		case 0, 1, 2:
			l.Rest()
		case 3, 4, 5:
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			gaps -= l.Status().Gaps
			l, entries = open(t, l.config), entries[:max(1, len(entries)-random.IntN(4))]
		case 6: // a snapshot with entries of this database
			entries, gaps = []uint64{next}, gaps+1
		case 7: // a snapshot without them
		default:
			l.record(next, strings.Repeat("x", 200))
			entries = append(entries, next)
		}
		l.Publish(entries[len(entries)-1], time.Hour)
		if s := l.Status(); s.First != entries[0]+1 || s.Gaps != gaps {
			t.Fatalf("status %+v, want %d gaps and the entries %v", s, gaps, entries)
		}
		expect(t, l, entries[0], (&GoneError{entries[0] + 1}).Error())
		from := entries[0] + 1 + random.Uint64N(next+20-entries[0])
		var want []string
		for _, index := range entries {
			if index >= from {
				want = append(want, fmt.Sprint(index, "x"))
			}
		}
		expect(t, l, from, strings.Join(want, " "))
	}
}

// A reader that begins after the last entry skips the earlier entries of a node that is behind.
func TestReaderAheadOfTheLog(t *testing.T) {
	l := open(t, Config{})
	l.Publish(10, time.Hour)
	r, err := l.Read(50)
	if err != nil {
		t.Fatal(err)
	}
	l.record(30, "a")
	l.Rest()
	l.record(70, "b")
	if f, _, err := r.TryNext(); err != nil || f.Last != 70 {
		t.Errorf("the first frame ends at %d: %v", f.Last, err)
	}
}
