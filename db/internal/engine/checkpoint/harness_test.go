package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/sqlite"
)

// small are the thresholds of the tests. They have the order of the real ones, but need only a few megabytes.
var small = thresholds{begin: 32, reset: 128, urgent: 512, shortTail: 2, longTail: 64, longWrite: 80}

const (
	// pageTime is how long a checkpoint takes to write a page to the database.
	pageTime    = time.Millisecond
	readTimeout = 30 * time.Second
	fileName    = "main.sqlite"
)

// fixture is a database in virtual time. The goroutine of the test is its applier.
type fixture struct {
	*Checkpointer
	t     *testing.T
	path  string
	w     *writer.Writer
	reads *read.Pool
	// free is the space on the disk besides the reserve.
	free    int64
	written atomic.Int64
	// movedByWriter counts the pages that the writer has written to the database, while all databases would wait.
	movedByWriter int
	// firstSteps counts the runs of the first step.
	firstSteps atomic.Int64
	// lastLog and longestLog are lengths of the log in frames after a write. resets counts how often it became shorter.
	lastLog, longestLog, resets int

	// ctx ends the clients, which are the goroutines of reads.
	ctx     context.Context
	clients sync.WaitGroup
	mu      sync.Mutex // guards longestWait
	// longestWait is the longest time that a read has waited for its beginning.
	longestWait time.Duration
}

func withFixture(t *testing.T, test func(*fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		f := &fixture{t: t, ctx: ctx, path: filepath.Join(t.TempDir(), fileName), free: 1 << 40}
		f.openWriter()
		f.openReads()
		f.Checkpointer = startWith(Config{
			Open: f.openForCheckpoint, Reads: f.reads, ReadTimeout: readTimeout, Views: noViews{&f.firstSteps},
			LogFile: func() string { return f.path + "-wal" }, Written: f.written.Load,
			HasSpace: func(bytes int64) bool { return bytes <= f.free }, Log: slog.New(slog.DiscardHandler),
		}, small)
		defer func() {
			cancel()
			f.clients.Wait()
			if f.failing.Load() {
				t.Error("the last checkpoint has failed")
			}
			f.check(errors.Join(f.Close(), f.reads.Close(), f.w.Close()))
		}()
		test(f)
	})
}

// noViews counts the calls of DiscardOld, which precedes each first step.
type noViews struct{ firstSteps *atomic.Int64 }

func (noViews) Discard()      {}
func (v noViews) DiscardOld() { v.firstSteps.Add(1) }

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// onPage returns a fault that fails nothing, and calls a function for each page that is written to the database.
func onPage(call func()) sqlite.FaultFunc {
	return func(op sqlite.FaultOp, file string, _ int64, _ int) int {
		if op == sqlite.FaultWrite && file == fileName {
			call()
		}
		return 0
	}
}

func (f *fixture) openWriter() {
	o := sqlite.WriterOptions(sqlite.NewClock())
	o.Fault = onPage(func() { f.movedByWriter++ })
	w, err := writer.Open(f.path, o, writer.Config{
		Clock:   o.Clock,
		Inherit: func(s *system.State) { s.Inherit(s, model.DefaultID) },
		Wrote:   func(bytes, _ int64) { f.written.Add(bytes) },
	})
	f.check(err)
	f.w = w
	w.Conn.SetCommitGuard(func() bool { return true })
	w.Conn.SetProgress(writer.StepsPerCount, func() bool { return false })
	w.Conn.SetUpdateHook(func(sqlite.Update) {})
	f.check(w.Conn.Exec("PRAGMA synchronous=OFF; CREATE TABLE t(a)"))
	f.check(w.EmptyLog(0))
	f.movedByWriter = 0
}

func (f *fixture) openReads() {
	state := f.w.State
	disk := &files.Disk{Dir: filepath.Dir(f.path)}
	f.reads = read.NewPool(read.Source{
		Limits:     read.NewLimits(16, 1<<20, disk, memory.New(1<<30), time.Hour),
		Open:       func(sqlite.Options) (*sqlite.Conn, error) { return sqlite.Open(f.path, sqlite.ReaderOptions()) },
		State:      func() *system.State { return &state },
		Generation: func() *files.Generation { return &files.Generation{Version: model.Newest()} },
		Refusal:    func() error { return nil },
		KeepsIdle:  func(int, int64) bool { return true },
		Spares:     new(read.Spares),
		Used:       func() {},
		Ended:      func(number uint64) { f.ReadEnded(number) },
	})
}

func (f *fixture) openForCheckpoint(*sqlite.Pace) (*sqlite.Conn, error) {
	o := sqlite.CheckpointOptions()
	o.Pragmas = append(o.Pragmas, sqlite.Pragma{Name: "synchronous", Value: "OFF"})
	o.Fault = onPage(func() { time.Sleep(pageTime) })
	return sqlite.Open(f.path, o)
}

// write applies a batch that takes some time, and adds so many pages. A few more frames contain the pages that change.
func (f *fixture) write(pages int, takes time.Duration) {
	f.t.Helper()
	synctest.Wait()
	f.BeforeBatch(f.w)
	f.check(f.w.Conn.Exec(fmt.Sprintf("BEGIN; INSERT INTO t VALUES(zeroblob(%d))", pages*sqlite.PageSize)))
	time.Sleep(takes)
	synctest.Wait()
	f.check(f.w.Conn.Exec("COMMIT"))
	f.AfterBatch(f.w)
	if f.w.LogFrames() < f.lastLog {
		f.resets++
	}
	f.lastLog = f.w.LogFrames()
	f.longestLog = max(f.longestLog, f.lastLog)
}

// rest writes nothing for so many seconds, and does what a node does in each of them.
func (f *fixture) rest(seconds int) {
	f.t.Helper()
	for range seconds {
		time.Sleep(time.Second)
		synctest.Wait()
		if f.IsIdle() {
			f.check(f.ShrinkIdle(f.w))
		}
	}
}

func (f *fixture) expectEmptyLog() {
	f.t.Helper()
	info, err := os.Stat(f.path + "-wal")
	f.check(err)
	if info.Size() != 0 {
		f.t.Errorf("the log has %d frames, want none", info.Size()/writer.FrameBytes)
	}
}

// sleep is time.Sleep for a client. It returns false at the end of the test.
func (f *fixture) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-f.ctx.Done():
		return false
	}
}

// read keeps a snapshot for some time.
func (f *fixture) read(takes time.Duration) {
	asked := time.Now()
	err := f.reads.WithReader(f.ctx, func(conn *sqlite.Conn) error {
		f.mu.Lock()
		f.longestWait = max(f.longestWait, time.Since(asked))
		f.mu.Unlock()
		err := conn.Exec("BEGIN; SELECT 1 FROM t LIMIT 1")
		f.sleep(takes)
		return err
	})
	if err != nil && f.ctx.Err() == nil {
		f.t.Error(err)
	}
}

// startRead begins a read that takes some time.
func (f *fixture) startRead(takes time.Duration) {
	f.clients.Go(func() { f.read(takes) })
	synctest.Wait()
}

// startReads begins a read after each interval, until the end of the test.
func (f *fixture) startReads(interval, takes time.Duration) {
	f.clients.Go(func() {
		var previous sync.WaitGroup
		defer previous.Wait()
		running := make(chan struct{}, takes/interval+1) // so that blocked reads do not pile up
		for ok := true; ok; ok = f.sleep(interval) {
			running <- struct{}{}
			previous.Go(func() {
				f.read(takes)
				<-running
			})
		}
	})
	synctest.Wait()
}

// takeLongestWait returns the longest wait of the reads that have begun since its last call.
func (f *fixture) takeLongestWait() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	longest := f.longestWait
	f.longestWait = 0
	return longest
}
