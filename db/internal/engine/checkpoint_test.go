package engine

import (
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/checkpoint"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// fill applies entries that write the given number of megabytes.
func fill(l *log, e *Engine, megabytes int) {
	l.t.Helper()
	for range megabytes {
		for range 4 {
			l.script("insert into t values(randomblob(250000))")
		}
		l.apply(e)
	}
}

// The write-ahead log is copied into the database when it exceeds its threshold, and is then reused. Its size does not
// depend on the amount of written data.
func TestCheckpointsBoundTheLog(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	largest := int64(0)
	for range 8 {
		fill(l, e, 10)
		for e.checkpointer.IsRunning() { // the disk may be slower than the writer
			l.must(e, "update t set a = 1 where 0")
		}
		l.must(e, "delete from t")
		file, err := os.Stat(e.file() + "-wal")
		if err != nil {
			t.Fatal(err)
		}
		largest = max(largest, file.Size())
	}
	if limit := int64(5 * checkpoint.Bytes); largest > limit {
		t.Errorf("the log grew to %d bytes while 80 MB were written, want at most %d", largest, limit)
	}
	if got := rowsOf(t, e, "pragma integrity_check"); got != "ok" {
		t.Errorf("integrity check: %s", got)
	}
}

// While a long read prevents a complete checkpoint, the checkpointer does not repeat it continuously. After the read,
// the checkpoint is completed.
func TestCheckpointWaitsForTheOldestRead(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a); create table r(a); insert into r values(zeroblob(40000)), (1)")
	reading, release := make(chan struct{}), make(chan struct{})
	var read sync.WaitGroup
	read.Go(func() {
		var once sync.Once
		s := &rows{onRow: func() error { once.Do(func() { close(reading) }); <-release; return nil }}
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select a from r", nil, s); err != nil || len(s.rows) != 2 {
			t.Errorf("the read: %v, %d rows", err, len(s.rows))
		}
	})
	<-reading
	fill(l, e, 18)
	settle(l, e)
	if frames, done := noop(t, e); done > 100 {
		t.Fatalf("%d of %d frames are in the database although a read needs the old pages", done, frames)
	}
	next, _ := e.checkpointer.Next()
	for range 20 {
		l.must(e, "update t set a = 1 where 0")
	}
	settle(l, e)
	if now, _ := e.checkpointer.Next(); now != next {
		t.Errorf("another attempt was made while the read went on and the log hardly grew")
	}
	close(release)
	read.Wait()
	l.must(e, "update t set a = 1 where 0")
	settle(l, e)
	l.must(e, "update t set a = 1 where 0") // restarts the log
	if frames, done := noop(t, e); frames > 100 {
		t.Errorf("after the read %d of %d frames are in the database and the log was not begun anew", done, frames)
	}
}

// settle waits for a running checkpoint, and applies entries so that the writer completes it.
func settle(l *log, e *Engine) {
	for _, isIdle := e.checkpointer.Next(); !isIdle; _, isIdle = e.checkpointer.Next() {
		l.must(e, "update t set a = 1 where 0")
	}
}

func noop(t *testing.T, e *Engine) (frames, done int) {
	t.Helper()
	frames, done, err := writerOf(e).Conn.WALCheckpoint(sqlite.CheckpointNoop)
	if err != nil {
		t.Fatal(err)
	}
	return frames, done
}

// Close copies the whole write-ahead log into the database, so that only one file remains.
func TestCloseLeavesOneFile(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	newLog(t).must(e, "create table t(a); insert into t values(1)")
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(e.generation.Load().Path())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, file := range entries {
		names = append(names, file.Name())
	}
	if got := strings.Join(names, " "); got != files.FileName {
		t.Errorf("the directory holds %s", got)
	}
}

// The log is reused even if there is always a running read, and each read is longer than the time in which the log
// exceeds its threshold.
func TestLogIsBegunAnewBetweenReads(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a); insert into t values(0)")
	stop, ended := make(chan struct{}), make(chan error, 1)
	next := make(chan struct{}, 1)
	go func() {
		for {
			_, err := e.Query(t.Context(), model.SessionValues{}, "select a from t limit 1", nil, &rows{onRow: func() error {
				select {
				case <-next: // the read ends now
				case <-stop:
				}
				return nil
			}})
			select {
			case <-stop:
				ended <- err
				return
			default:
			}
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	longest := 0
	for range 16 {
		fill(l, e, 18)
		frames, _ := noop(t, e)
		longest = max(longest, frames)
		next <- struct{}{}
		// The loop also waits for a slow checkpoint.
		for i := 0; i < 200 || e.checkpointer.IsRunning(); i++ {
			l.must(e, "update t set a = 1 where 0")
		}
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if mebibytes := longest * writer.FrameBytes >> 20; mebibytes > 160 { // of 288 written ones
		t.Errorf("the log had up to %d MiB", mebibytes)
	}
}

// Shrink truncates the write-ahead log although no write follows, which may be refused until there is space.
func TestShrinkTruncatesTheLog(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	fill(l, e, 5)
	for deadline := time.Now().Add(20 * time.Second); ; runtime.Gosched() {
		if err := e.set.Shrink(); err != nil {
			t.Fatal(err)
		}
		file, err := os.Stat(e.file() + "-wal")
		if err != nil {
			t.Fatal(err)
		}
		if file.Size() < leastTruncated {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the log still has %d bytes", file.Size())
		}
	}
	l.must(e, "insert into t values(1)")
	if got := rowsOf(t, e, "select count(*), sum(length(a)) from t"); got != "21|5000001" {
		t.Errorf("after the log was truncated: %s", got)
	}
}
