package writer

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// FrameBytes is the size of one page in the write-ahead log (sqlite.org/fileformat2.html#walformat).
const FrameBytes = sqlite.PageSize + 24

// EmptyLog moves the write-ahead log to the database and truncates it. It fails with sqlite.CodeBusy if reads still use
// the log after waitMillis.
func (w *Writer) EmptyLog(waitMillis int) error {
	if err := w.Conn.Exec(fmt.Sprintf("PRAGMA busy_timeout=%d", waitMillis)); err != nil {
		return err
	}
	_, _, err := w.Conn.WALCheckpoint(sqlite.CheckpointTruncate)
	if err == nil {
		w.frames = 0
	}
	return errors.Join(err, w.Conn.TakeRefusal(), w.Conn.Exec(fmt.Sprintf("PRAGMA busy_timeout=%d", sqlite.BusyMillis)))
}

// Sync commits once with synchronous=FULL, which syncs the whole write-ahead log and thereby all earlier commits. A
// commit without a change writes and syncs nothing. Therefore sync changes a row, and commit restores it.
func (w *Writer) Sync() error {
	if err := w.Conn.Exec("PRAGMA synchronous=FULL"); err != nil { // has no effect inside a transaction
		return err
	}
	if err := w.Begin(); err != nil {
		return err
	}
	if err := model.Exec(w.Conn, "UPDATE _rsqld_meta SET entry_time = entry_time + 1"); err != nil {
		return err
	}
	if err := w.commit(); err != nil { // restores the row
		return err
	}
	return w.Conn.Exec("PRAGMA synchronous=NORMAL")
}

// LogFrames returns the length of the write-ahead log after the last commit.
func (w *Writer) LogFrames() int { return w.frames }

// KeepLog makes close leave the write-ahead log as it is.
func (w *Writer) KeepLog() error { return w.Conn.Config(sqlite.ConfigNoCheckpointOnClose, true) }

// TruncateLog truncates SQLite's write-ahead log if the database contains all of it and no read uses it. SQLite itself
// does so only before the next write, which may be refused because of missing space.
func (w *Writer) TruncateLog() error {
	frames, moved, err := w.Conn.WALCheckpoint(sqlite.CheckpointNoop)
	if err != nil || moved < frames {
		return err
	}
	if err := w.EmptyLog(0); model.SQLiteCode(err) != sqlite.CodeBusy {
		return err
	}
	return nil
}

// PageCounts are the numbers of all and of free pages in the database after the entry at an index.
type PageCounts struct {
	index     raft.Index
	All, Free int64
}

// Pages counts the pages outside of a transaction. It queries SQLite only after further entries, because an idle node
// calls it every second.
func (w *Writer) Pages() (PageCounts, error) {
	if index := w.State.Base.Applied.Index; w.pages.All == 0 || w.pages.index != index {
		all, free, err := system.CountPages(w.Conn)
		if err != nil {
			return PageCounts{}, err
		}
		w.pages = PageCounts{index, all, free}
	}
	return w.pages, nil
}
