package txn

import (
	"cmp"
	"context"
	"math"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// The result of a statement on a view counts only if the writer would have given the same one. Serializability does not
// need this, because the commit validates all results. But each outdated result would be a further conflict.

// viewCall is the state of a statement on a view.
type viewCall struct {
	// summary is the one with which it has begun.
	summary *summary
	// isVirtual reports that it uses a virtual table. These have caches, so its pages do not show all that it has read.
	isVirtual bool
	// rowBytes is the size of its result.
	rowBytes int
}

// runOnView calls f, and takes its statement back unless it has had the result that it would have on the writer.
func (t *Transaction) runOnView(ctx context.Context, w *writer.Writer, f writerFunc) error {
	if t.readSet.isLong() {
		return errUnsuited // it may be due to keep the lock, which only a call on the writer decides
	}
	before := t.recording
	call, worked := t.viewing.call, w.AllSteps()
	endTracking := w.Conn.TrackPages()
	err := cmp.Or(f(ctx, w), model.OfEnvironment(w.Conn.TakeRefusal()))
	endTracking()
	switch {
	case err != nil:
	case call.isVirtual, t.hasGrownLarge(w), t.readSet.isLong(), t.hasContendedTable(),
		w.Conn.Footprint().Changed > maxViewBytes:
		err = errUnsuited
	case w.Conn.NextUUIDTime() != 0 && !t.m.watchesWrites.Load():
		err = errNeedsWriter
	default:
		err = cmp.Or(t.m.views.summary.Load(), call.summary).checkPages(w.Conn)
	}
	if err != nil {
		t.recording = before
		return err
	}
	t.readSet.repeated += statementWork + w.AllSteps() - worked + call.rowBytes/bytesPerStep
	t.newest = model.SessionValuesOf(w.Conn)
	return nil
}

// noteExecution follows the execution of the statement.
func (c *viewCall) noteExecution(stmt *sqlite.Stmt, text string) {
	used, _ := stmt.Trees()
	c.isVirtual = used == math.MaxUint64
	// Each insert of others changes the last page of its table, and so would drive this one from its view.
	if sqltext.ParseInsert(text) != nil && !hasSubquery(text) {
		stmt.TrackOnlyLookups()
	}
}

func hasSubquery(text string) bool {
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("select") {
			return true
		}
	}
	return false
}

// lastID returns the id after which an insert may reserve ids, given the largest one on its connection. The caller
// holds ReservedIDs.mu, so the ids of each other transaction are either reserved or in the summary.
func (t *Transaction) lastID(w *writer.Writer, ids writer.NewIDs) (int64, error) {
	if t.viewing.call == nil {
		return ids.Last, nil
	}
	s := t.m.views.summary.Load()
	if s == nil {
		return 0, errNeedsWriter
	}
	w.Conn.NoteReservedIDs()
	err := s.checkPages(w.Conn)
	// The larger of the two leaves a gap if the newest row was deleted, which only overlapping transactions may do.
	if newest, isKnown := s.lastIDs[ids.Table]; err != nil && isKnown && t.m.open.Load() > 1 && !t.order.covers(ids) {
		return max(ids.Last, newest), nil
	}
	return ids.Last, err
}
