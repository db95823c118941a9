package txn

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The result of a statement on a view counts only if the writer would have given the same one. Serializability does not
// need this, because the commit validates all results. But each outdated result would be a further conflict.
//
// The writer could give another result for two reasons. Others have changed a page that the statement has fetched. Or
// the statement shows a row of its own transaction, which a replay would fill differently (recording.derived).

// Views take no turns to compute and cannot spill, so they do only small work. maxViewSteps and maxViewTime bound one
// call, and maxViewBytes the changed pages.
const (
	maxViewSteps = 2 * maxReplayWork
	maxViewTime  = time.Second
	maxViewBytes = 2 << 20
)

// viewConn is the conn of one call on a view.
type viewConn struct {
	t    *Transaction
	view *view
	// summary is the one with which the call has begun.
	summary *summary
	// isVirtual reports that the statement uses a virtual table. These have caches, so its pages do not show all that
	// it has read.
	isVirtual bool
	// shown has a bit for each tree from which its rows may come, and rowBytes is their size.
	shown    uint64
	rowBytes int
}

// call brings the view up to date if it is new, and calls f within the limits of views.
func (c *viewConn) call(ctx context.Context, isNew bool, f callFunc) (err error) {
	if c.view.w == nil {
		c.view.w, err = c.t.m.config.OpenView()
		if err != nil {
			return err
		}
	}
	w := c.view.w
	steps := w.AllSteps()
	began := time.Now()
	isSmall := func() bool { return w.AllSteps()-steps < maxViewSteps && time.Since(began) < maxViewTime }
	w.SetPace(isSmall)
	defer w.SetPace(nil)
	defer w.Conn.ClearInterrupt()
	defer model.InterruptOnDone(ctx, w.Conn.Interrupt)()
	if isNew {
		err = c.rebase()
	}
	if err == nil {
		err = c.run(ctx, f)
	}
	if (err != nil && !isSmall()) || model.SQLiteCode(err) == sqlite.CodeNoMem {
		return errUnsuited
	}
	return err
}

// rebase validates the statements so far on the newest snapshot. A conflict is not final, because the statements may
// have seen pending entries.
func (c *viewConn) rebase() error {
	t, w, source := c.t, c.view.w, c.view.source
	before := t.m.config.State()
	applied, schemaVersion, err := w.BeginPrivate(source.log)
	if err != nil {
		return model.OfEnvironment(err)
	}
	// Clients get the published index with their results, so it must include the snapshot.
	state := t.m.config.State()
	if applied < before.Base.Applied.Index || applied > state.Base.Applied.Index {
		return errOldSnapshot
	}
	if !t.base.isSet() {
		t.setSchema(source.schema, w)
	}
	if t.base.schema != source.schema || t.base.schema.Version != schemaVersion {
		return errUnsuited
	}
	t.time = max(t.time, state.Time)
	if err := w.BeginSteps(t.time, t.values); err != nil {
		return err
	}
	w.LimitSteps()
	t.base.hasLeft = true
	if err := (replay{t, c}).validate(state.Time); err != nil {
		return err
	}
	t.base.moveToView()
	t.newest = model.SessionValuesOf(w.Conn)
	return nil
}

// run calls f, and takes its statement back unless it has had the result that it would have on the writer.
func (c *viewConn) run(ctx context.Context, f callFunc) error {
	t, w := c.t, c.view.w
	if t.readSet.isLong() {
		return errUnsuited // it is due to keep the lock, which only a call on the writer decides
	}
	before := t.recording
	steps := w.AllSteps()
	endTracking := w.Conn.TrackPages()
	err := cmp.Or(f(ctx, c), model.OfEnvironment(w.Conn.TakeRefusal()))
	endTracking()
	if err == nil {
		err = c.checkResult(before.derived)
	}
	if err != nil {
		t.recording = before
		return err
	}
	// The commit replays the statement, so it counts towards keeping the lock as it would on the writer.
	t.readSet.work += statementWork + w.AllSteps() - steps + c.rowBytes/bytesPerStep
	t.newest = model.SessionValuesOf(w.Conn)
	return nil
}

// checkResult returns an error if the writer might treat the statement that has just succeeded differently.
// derived is that of the statements before it.
func (c *viewConn) checkResult(derived uint64) error {
	t, w := c.t, c.view.w
	switch {
	case c.isVirtual, t.mustKeepLock(w), w.Conn.Footprint().Changed > maxViewBytes:
		return errUnsuited
	case c.shown&derived != 0:
		return errNeedsWriter
	case w.Conn.NextUUIDTime() != 0 && !t.m.watchesWrites.Load():
		return errNeedsWriter // it must record the entries that follow the first value
	}
	// Without a summary, another write is about to be proposed. It then follows the statement.
	return cmp.Or(t.m.views.summary.Load(), c.summary).checkPages(w.Conn)
}

func (c *viewConn) Writer() *writer.Writer { return c.view.w }

// LastID implements autokey.Conn. The registry is locked, so the ids of each other transaction are either reserved or
// in the summary.
func (c *viewConn) LastID(ids writer.NewIDs, allowsGap bool) (int64, error) {
	m := c.t.m
	s := m.views.summary.Load()
	if s == nil {
		return 0, errNeedsWriter
	}
	c.view.w.Conn.NoteReservedIDs()
	err := s.checkPages(c.view.w.Conn)
	newest, isKnown := s.lastIDs[ids.Table]
	// The larger of the two leaves a gap if the newest row was deleted, which only overlapping transactions may do.
	if err != nil && isKnown && allowsGap && m.open.Load() > 1 {
		return max(ids.Last, newest), nil
	}
	return ids.Last, err
}

func (*viewConn) WatchWrites() writer.TreeTimes { return nil }

// checkRoom does nothing, because a view takes no disk space.
func (*viewConn) checkRoom(*Transaction) {}

func (c *viewConn) noteRow(bytes int) { c.rowBytes += bytes }

func (c *viewConn) noteStatement(stmt *sqlite.Stmt, s statement) {
	used, _ := stmt.Trees()
	c.isVirtual = used == math.MaxUint64
	if s.showsStoredRows(stmt) {
		c.shown = used
	}
	// Each insert of others changes the last page of its table, and so would drive this one from its view.
	if s.onlyAddsRows {
		stmt.TrackOnlyLookups()
	}
}
