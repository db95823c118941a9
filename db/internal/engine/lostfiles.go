package engine

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// closedPerRound is the number of closed databases whose files one call of CheckFiles looks for.
const closedPerRound = 32

// CheckFiles looks for files that were deleted, replaced or emptied. No use of an open file shows that, and its content
// is gone when it is closed. What the node still has is written again. Otherwise a named database gets an outage, and
// the loss of default quarantines the node. round counts the calls: closed databases take turns.
func (s *Set) CheckFiles(ctx context.Context, round int) error {
	ids := []model.DatabaseID{model.DefaultID}
	for _, e := range s.open.engines() {
		ids = append(ids, e.id)
	}
	named := s.catalog.Load().All[1:]
	for i := range min(len(named), closedPerRound) {
		id := named[(round*closedPerRound+i)%len(named)].ID
		if _, err := s.files().Find(id); err != nil { // a suspicion, because entries replace files meanwhile
			ids = append(ids, id)
		}
	}
	var errs []error
	for _, id := range ids {
		errs = append(errs, s.whileUsable(ctx, func() error { return s.checkFilesOf(id) }))
	}
	return errors.Join(append(errs, s.whileUsable(ctx, s.keepPositionFile))...)
}

// whileUsable calls f between two entries, unless the Set is closed or quarantined.
func (s *Set) whileUsable(ctx context.Context, f func() error) error {
	if err := s.applying.acquireWithin(ctx); err != nil {
		return err
	}
	defer s.applying.release()
	if s.closed.Load() || s.Quarantined() != nil {
		return nil
	}
	if err := s.root.generation.Load().CheckDir(); err != nil { // another directory shows no loss
		return err
	}
	return f()
}

// checkFilesOf is CheckFiles for one database. The caller must hold s.applying.
func (s *Set) checkFilesOf(id model.DatabaseID) error {
	if _, exists := s.catalog.Load().ByID[id]; !exists || s.Outage(id) != nil {
		return nil
	}
	_, err := s.files().Find(id)
	if e := s.engine(id); e != nil {
		err = e.checkOpenFiles(err)
	}
	switch {
	case !model.Damaged(err):
		return err
	case id != model.DefaultID:
		s.beginOutage(id, err)
		return nil
	}
	s.root.log.Error("the database default is lost: this node needs a snapshot", "err", err)
	for _, e := range s.Awake() {
		e.Quarantine(model.Chain{}, err)
	}
	return nil
}

// checkOpenFiles returns damage if the file of the writer is lost. missing is the error of the search for the
// current generation.
func (e *Engine) checkOpenFiles(missing error) error {
	h := e.txns.Lock(txn.IfFree)
	if h == nil { // a statement runs, so the next round decides
		return nil
	}
	if h.Writer() == nil {
		h.Unlock()
		return missing
	}
	isLost, isLogLost := h.Writer().LostFiles()
	isEmptied, err := h.Writer().Conn.IsLogEmptied()
	h.Unlock()
	switch {
	case isLost:
		return model.Damagef("%s was deleted, moved or replaced while it was in use", e.file())
	case err != nil:
		return err
	case isEmptied:
		return model.Damagef("%s-wal was emptied while it was in use: "+
			"if no other node has a copy, restart this one, which executes its log again", e.file())
	case isLogLost:
		return e.saveLog()
	case model.Damaged(missing):
		e.log.Warn("the pointer to the file of the database is lost, and is written again", "err", missing)
		return e.generation.Load().MakeCurrent(e.config.Files)
	}
	return missing
}

// saveLog moves a write-ahead log that has lost its name to the database, and continues with a new one.
func (e *Engine) saveLog() error {
	e.log.Warn("the write-ahead log was deleted or replaced: its content is moved to the database", "file", e.file())
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	err := e.alone(h, errRepairing, func() (err error) {
		if w := h.Writer(); w != nil {
			_, _, err = w.Conn.WALCheckpoint(sqlite.CheckpointTruncate)
		}
		if err != nil {
			return err // the writer keeps the content for the next round
		}
		return h.CloseWriter()
	})
	if err != nil {
		return err
	}
	return e.reopen(h)
}

// keepPositionFile stores the position again if its file is lost. The caller must hold s.applying.
func (s *Set) keepPositionFile() error {
	if s.published.Load() == nil {
		return nil
	}
	path := s.files().PositionFile()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.root.log.Warn("the position of the databases is lost, and is written again", "file", path)
	s.syncing.acquire()
	s.durable = raft.Base{}
	s.syncing.release()
	_, _, err := s.sync()
	return err
}

// spareOtherLog precedes the closing of the writer, at which SQLite removes the write-ahead log by its path. SQLite
// omits that if the path of the database has another inode number, but a file of another volume may have the same.
func (e *Engine) spareOtherLog(h *txn.Hold) error {
	if h.Writer() == nil || e.generation.Load().CheckDir() == nil {
		return nil
	}
	return h.Writer().KeepLog()
}
