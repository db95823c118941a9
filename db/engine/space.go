package engine

import (
	"os"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

func freeSpace(dir string) (int64, error) {
	free, _, err := DiskSpace(dir)
	return free, err
}

// Written returns the number of bytes that commits have written since the start.
func (e *Engine) Written() int64 { return e.written.Load() }

// countWritten adds the bytes of a commit to those of the database and of the node.
func (e *Engine) countWritten(bytes int64) {
	e.written.Add(bytes)
	e.writtenByAll.Add(bytes)
}

// Unused returns how many bytes rows can take before the database file grows beyond its current size. Deleted rows leave
// such space until PRAGMA incremental_vacuum returns it. The result is negative if SQLite's write-ahead log contains pages
// for which the file must still grow. ok is false during an Apply, while the engine rests, and after an error of the environment.
func (e *Engine) Unused() (bytes int64, ok bool) {
	if !e.applying.TryLock() {
		return 0, false
	}
	defer e.applying.Unlock()
	pages, fileBytes, ok := e.extent()
	return fileBytes - (pages.all-pages.free)*sqlite.PageSize, ok
}

// pageCounts are the numbers of pages in the database after the entry at an index.
type pageCounts struct {
	index     raft.Index
	all, free int64
}

// extent returns the numbers of pages and the size of the file. It queries SQLite only after further entries, because an idle
// node calls it every second. ok is false during a large transaction and after an error, which the next Apply returns. The caller must
// hold e.applying.
func (e *Engine) extent() (_ pageCounts, fileBytes int64, ok bool) {
	if e.dropUnlessLarge() != nil || e.writer == nil {
		return pageCounts{}, 0, false
	}
	w := e.writer
	if index := e.Applied(); w.pages.all == 0 || w.pages.index != index {
		all, free, err := countPages(w.conn)
		if err != nil {
			return pageCounts{}, 0, false
		}
		w.pages = pageCounts{index, all, free}
	}
	file, err := os.Stat(e.file())
	if err != nil {
		return pageCounts{}, 0, false
	}
	return w.pages, file.Size(), true
}

// Shrink moves SQLite's write-ahead log to the database file without waiting for further batches, and truncates it. This also
// truncates the database file after PRAGMA incremental_vacuum has freed pages. Shrink only starts the work. Repeated calls
// complete it.
func (e *Engine) Shrink() error {
	e.settle()
	defer e.applying.Unlock()
	if err := e.reopen(); err != nil {
		return err
	}
	e.shrink()
	return e.writer.truncateLog(e.file() + "-wal")
}

// leastTruncated is the length of SQLite's write-ahead log from which truncateLog truncates it.
const leastTruncated = 1 << 20

// truncateLog truncates SQLite's write-ahead log if the database contains all of it and no read uses it. SQLite itself does so
// only before the next write, which may be refused because of missing space.
func (w *writer) truncateLog(file string) error {
	if info, err := os.Stat(file); err != nil || info.Size() < leastTruncated {
		return err
	}
	frames, moved, err := w.conn.WALCheckpoint(sqlite.CheckpointNoop)
	if err != nil || moved < frames {
		return err
	}
	if err := w.emptyLog(0); sqliteCode(err) != sqlite.CodeBusy {
		return err
	}
	return nil
}

// Trim is Shrink if the file is larger than its pages require. It does nothing while entries are applied or a large transaction
// is open.
func (e *Engine) Trim() {
	if !e.applying.TryLock() {
		return
	}
	defer e.applying.Unlock()
	if pages, fileBytes, ok := e.extent(); ok && fileBytes > pages.all*sqlite.PageSize {
		e.shrink()
	}
}

// shrink begins a checkpoint, or completes it. The caller must hold e.applying.
func (e *Engine) shrink() {
	e.checkpointer.beforeBatch(e.writer)
	e.checkpointer.nextFrames = 0
	e.checkpointer.begin(e.writer, 1)
}
