package engine

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/snapshot"
)

const (
	fillLarge = `create table t(a); with n(i) as (select 1 union all select i + 1 from n limit 1000)
		insert into t select randomblob(3000) from n`
	changeLarge = "update t set a = randomblob(3000)"
)

// emptyLog makes a checkpoint, which fails if a job keeps the write-ahead log.
func emptyLog(t *testing.T, e *Engine) {
	t.Helper()
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	noError(t, errors.Join(e.checkpointer.Disconnect(), h.Writer().EmptyLog(0)))
}

func bytesOf(image *snapshot.Image) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(image, 0, image.Meta().Size))
}

// temporaryBytes returns the number of the files of jobs, and the size of those that are no link to the database.
func temporaryBytes(t *testing.T, e *Engine) (files int, size int64) {
	t.Helper()
	entries, err := filepath.Glob(filepath.Join(e.config.SnapshotDir, "outgoing-*.sqlite"))
	own, missing := os.Stat(e.file())
	noError(t, errors.Join(err, missing))
	for _, entry := range entries {
		info, err := os.Stat(entry)
		if noError(t, err); !os.SameFile(info, own) {
			size += info.Size()
		}
	}
	return len(entries), size
}

// A snapshot takes only the space of the pages that change, keeps no log, and outlasts a restore.
func TestSnapshotNeedsNoCopy(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, fillLarge)
	emptyLog(t, e)
	want, err := os.ReadFile(copyOfFile(t, e))
	noError(t, err)
	taken, err := e.set.Snapshot()
	noError(t, err)
	l.must(e, changeLarge+" where rowid <= 100")
	emptyLog(t, e)
	if _, size := temporaryBytes(t, e); size < 100<<12 || size > 120<<12 {
		t.Errorf("100 changed pages take %d bytes", size)
	}
	later := snapshotOf(t, e)
	noError(t, e.set.Restore(later.Meta(), later))
	l.must(e, changeLarge)
	emptyLog(t, e)
	if got, err := bytesOf(taken.(*snapshot.Image)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the snapshot differs from the file at its moment: %v", err)
	}
	before, _ := temporaryBytes(t, e)
	noError(t, taken.Close())
	if after, _ := temporaryBytes(t, e); after != before-2 {
		t.Errorf("%d of %d temporary files remain, want all but its link and its pages", after, before)
	}
}

// copyOfFile returns the path of a copy of the database file.
func copyOfFile(t *testing.T, e *Engine) string {
	t.Helper()
	g := *e.generation.Load()
	g.Dir = copyFiles(t, e).Dir
	return g.File()
}

// A full disk ends the snapshot and frees its space. The checkpoint succeeds, and nothing counts as damage.
func TestFullDiskEndsOnlyTheJob(t *testing.T) {
	t.Parallel()
	l, e := newLog(t), openEngine(t, Config{Reserve: 4 << 20})
	var isFull atomic.Bool
	e.disk.FreeSpace = func(string) (int64, error) {
		if isFull.Load() {
			return e.config.Reserve, nil
		}
		return 1 << 40, nil
	}
	l.bootstrap(nil)
	l.must(e, fillLarge)
	emptyLog(t, e)
	image := snapshotOf(t, e)
	l.must(e, changeLarge)
	isFull.Store(true)
	emptyLog(t, e)
	_, err := bytesOf(image)
	if _, size := temporaryBytes(t, e); !files.Full(err) || !image.HasFailed() || size > 0 || e.Damage() != nil {
		t.Errorf("the snapshot returns %v and takes %d bytes; the damage is %v", err, size, e.Damage())
	}
	if _, err := bytesOf(snapshotOf(t, e)); err != nil {
		t.Errorf("the next snapshot returns %v", err)
	}
}

// A job that no longer grows still gives way when the disk has less than its reserve.
func TestReserveEndsLargeJobs(t *testing.T) {
	t.Parallel()
	l, e := newLog(t), openEngine(t, Config{Reserve: 4 << 20})
	var free atomic.Int64
	free.Store(1 << 40)
	e.disk.FreeSpace = func(string) (int64, error) { return free.Load(), nil }
	l.bootstrap(nil)
	l.must(e, fillLarge)
	large := snapshotOf(t, e) // all its pages are in the log
	emptyLog(t, e)
	small := snapshotOf(t, e)
	free.Store(0)
	e.disk.RefillReserve()
	_, ended := bytesOf(large)
	if _, err := bytesOf(small); err != nil || !files.Full(ended) {
		t.Errorf("the small snapshot returns %v, and the large one %v", err, ended)
	}
}

func TestDropRowsEndsSnapshots(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, fillLarge)
	image := snapshotOf(t, e)
	noError(t, e.set.DropRows(e.Applied(), errors.New("the disk was full"), func(string) error { return nil }))
	_, err := bytesOf(image)
	if _, size := temporaryBytes(t, e); !errors.Is(err, errRowsDropped) || size > 0 {
		t.Errorf("the snapshot returns %v, and keeps %d bytes", err, size)
	}
}

// A page that the disk changes after the manifest was made reaches no receiver, and ends the use of the snapshot.
func TestChangedPageEndsSnapshot(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, fillLarge)
	emptyLog(t, e)
	image := snapshotOf(t, e)
	file, err := os.OpenFile(e.file(), os.O_WRONLY, 0)
	noError(t, err)
	_, err = file.WriteAt([]byte("changed"), snapshot.ChunkSize+3000)
	noError(t, errors.Join(err, file.Close()))
	_, _, intact := image.Source().Chunk(0, nil)
	if _, _, err := image.Source().Chunk(1, nil); intact != nil || err == nil || !image.HasFailed() {
		t.Errorf("the chunks return %v and %v", intact, err)
	}
}
