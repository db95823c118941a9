package engine

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// A read that keeps the write-ahead log is ended before the files outgrow a small disk, and is not ended on a large one.
func TestReadsEndBeforeTheDiskIsFull(t *testing.T) {
	t.Parallel()
	const reserve, inserts = 2 << 20, 18
	for _, disk := range []int64{16 << 20, 1 << 30} {
		t.Run(fmt.Sprint(disk>>20, " MiB"), func(t *testing.T) {
			e := openEngine(t, Config{Reserve: reserve})
			e.disk.FreeSpace = func(string) (int64, error) { return disk - e.Size(), nil }
			l := newLog(t)
			l.must(e, "create table t(a)")
			pin, err := e.Pin(t.Context(), e.NewSessionValues())
			if err != nil {
				t.Fatal(err)
			}
			defer pin.Close()
			for i := range int64(inserts) {
				l.must(e, "insert into t values(zeroblob(512 * 1024))")
				log, err := os.Stat(e.file() + "-wal")
				if err != nil {
					t.Fatal(err)
				}
				if needed := (i+1)*512<<10 + log.Size(); needed > disk-reserve {
					t.Fatalf("after row %d a checkpoint needs %d bytes of a disk of %d", i, needed, disk)
				}
			}
			_, err = pin.Query(t.Context(), "select count(*) from t", nil, &rows{})
			if small := disk < 1<<30; small != (errors.Is(err, model.ErrSwitched) && strings.Contains(err.Error(), "disk.reserve")) || !small && err != nil {
				t.Errorf("the old read returns %v", err)
			}
			if got := rowsOf(t, e, "select count(*) from t"); got != fmt.Sprint(inserts) {
				t.Errorf("a new read counts %s rows, want %d", got, inserts)
			}
		})
	}
}

// An entry that fits only into the write-ahead log waits for space.
func TestEntryAwaitsRoomForItsCheckpoint(t *testing.T) {
	t.Parallel()
	e, l, disk := openEngine(t, Config{}), newLog(t), int64(6<<20)
	e.disk.FreeSpace = func(string) (int64, error) { return disk - e.Size(), nil }
	l.must(e, "create table t(a)")
	entry := l.script("insert into t values(zeroblob(1e6)), (zeroblob(1e6)), (zeroblob(1e6)), (zeroblob(1e6))")
	if results, err := e.set.Apply([]raft.Entry{entry}); len(results) != 0 || !files.Full(err) {
		t.Fatalf("Apply returns %d results and %v", len(results), err)
	}
	if owed := e.set.Owed(); owed > 1<<20 {
		t.Errorf("%d bytes are still promised", owed)
	}
	disk = 9 << 20
	if l.apply(e); rowsOf(t, e, "select count(*) from t") != "4" {
		t.Error("the entry was not applied afterwards")
	}
}

// Written counts a commit fully after the write-ahead log was truncated.
func TestWrittenAfterTruncation(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a); insert into t values(zeroblob(1000000))")
	if err := writerOf(e).EmptyLog(0); err != nil {
		t.Fatal(err)
	}
	before := e.Written()
	l.must(e, "insert into t values(zeroblob(2000000))")
	if written := e.Written() - before; written < 2000000 {
		t.Errorf("a row of 2,000,000 bytes counts as %d", written)
	}
}

func TestSuspend(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	why := errors.New("a snapshot is arriving")
	resume := e.set.Suspend(why)
	if results, err := e.set.Apply([]raft.Entry{l.script("insert into t values(1)")}); len(results) != 0 || !errors.Is(err, why) {
		t.Errorf("Apply returns %d results and %v", len(results), err)
	}
	resume()
	if l.apply(e); rowsOf(t, e, "select a from t") != "1" {
		t.Error("the entry was not applied afterwards")
	}
}
