package sqlite

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A pass over all tables reads a few of them in large parts, and the file about once if they are many, or if
// bandwidth is scarce. The volume serves 3,000 requests and some megabytes a second.
func TestReadAheadCost(t *testing.T) { synctest.Test(t, testReadAheadCost) }

func testReadAheadCost(t *testing.T) {
	for _, test := range []struct{ megabytes, tables, rowBytes, leastRead, mostPercent int }{
		{125, 1, 900, 100 << 10, 150},
		{125, 1, 20000, 40 << 10, 150}, // the second pass of the check omits the overflow pages
		{125, 2, 900, 100 << 10, 250},
		{125, 3, 900, 100 << 10, 350}, // once for each table, which is cheaper than single pages
		{125, 4, 900, minWindow, 150}, {125, 8, 900, minWindow, 150},
		{125, 30, 900, minWindow, 150}, {125, 30, 20000, minWindow, 150},
		{40, 2, 900, 100 << 10, 250}, {30, 3, 900, minWindow, 150},
		{10, 1, 900, 100 << 10, 150}, {10, 2, 900, minWindow, 150},
	} {
		path := tempFile(t)
		writer := mustOpen(t, path, WriterOptions(NewClock()))
		var inserts, scans string
		for i := range test.tables {
			mustExec(t, writer, fmt.Sprintf("CREATE TABLE t%d(b)", i))
			inserts += fmt.Sprintf("INSERT INTO t%d VALUES (zeroblob(%d));", i, test.rowBytes)
			scans += fmt.Sprintf("SELECT max(b) FROM t%d;", i)
		}
		mustExec(t, writer, "BEGIN")
		for range 12 << 20 / test.rowBytes / test.tables {
			mustExec(t, writer, inserts)
		}
		mustExec(t, writer, "COMMIT")
		closed := writer.Close()
		file, err := os.ReadFile(path)
		if err := errors.Join(closed, err); err != nil {
			t.Fatal(err)
		}
		// The check walks each tree backwards, and then scans its rows.
		for walk, passes := range map[string]int{"PRAGMA quick_check": 2, scans: 1} {
			c := mustOpen(t, path, CheckpointOptions())
			mustExec(t, c, "BEGIN; PRAGMA schema_version")
			if err := c.BypassCache(); err != nil {
				t.Fatal(err)
			}
			requests, total, stall := 0, 0, 10*time.Millisecond
			c.vfs.direct[0].ahead.readAt = func(b []byte, offset int64) (int, error) {
				requests, total = requests+1, total+len(b)
				if len(b) == minWindow { // the first one is no measure of the volume
					time.Sleep(stall)
					stall = 0
				}
				time.Sleep(max(time.Second/3000, time.Duration(len(b)/test.megabytes)*time.Microsecond))
				return copy(b, file[offset:]), nil
			}
			mustExec(t, c, walk)
			t.Logf("%+v, %.18s: %d %% of the file in %d reads", test, walk, 100*total/len(file), requests)
			if test.tables > 1 {
				requests -= minTimedReads
			}
			if total < len(file)*9/10 || total > passes*len(file)/100*test.mostPercent ||
				total < requests*test.leastRead {
				t.Fail()
			}
		}
	}
}

// Each read returns the bytes of the file, also beside a bad sector and at an end that is not aligned.
func TestReadAheadContent(t *testing.T) {
	const bad = 100 * minWindow
	random, file := rand.New(rand.NewPCG(*frozenSeed, 0)), make([]byte, 5*maxWindow+100)
	for i := range file {
		file[i] = byte(random.Int())
	}
	r := newReadAhead(func(b []byte, offset int64) (int, error) {
		if offset%minWindow != 0 || len(b)%minWindow != 0 {
			t.Fatalf("%d bytes at %d are not aligned", len(b), offset)
		}
		if clear(b); offset <= bad && bad < int(offset)+len(b) {
			return 0, errors.New("bad sector")
		}
		return copy(b, file[min(int(offset), len(file)):]), nil
	})
	page, offset := make([]byte, PageSize), 0
	for range 20000 {
		if offset = max(0, offset+random.IntN(4*PageSize)-2*PageSize); random.IntN(50) == 0 {
			offset = random.IntN(len(file) + maxWindow)
		}
		n, err := r.read(page, int64(offset))
		rest, isBad := file[min(offset, len(file)):], offset/minWindow == bad/minWindow
		if (err != nil) != isBad || !bytes.HasPrefix(rest, page[:n]) || (n == 0) != (isBad || len(rest) == 0) {
			t.Fatalf("at %d: %d bytes, %v", offset, n, err)
		}
	}
}
