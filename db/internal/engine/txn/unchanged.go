package txn

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// If each statement repeated all reads before it, a transaction would cost the square of its length. So a SELECT
// remembers its pages, and runs again only if one of them has changed. A changed page is no conflict: only the result
// decides that, because most changes concern other rows of the page.

// watchedRead is what a SELECT knows about its last run. It is nil for other statements.
type watchedRead struct {
	pages sqlite.PageReads
	// work counts for each repetition, also a skipped one. A long transaction is likely to have conflicts, so it should
	// keep the lock however cheap its repetitions are.
	work int
}

// drain runs a read whose rows go to hash.
func (r *watchedRead) drain(stmt *sqlite.Stmt, hash *resultHash, row func() error) (err error) {
	if r == nil {
		return model.Drain(stmt, row)
	}
	r.pages, err = stmt.WatchPages(func() error { return model.Drain(stmt, row) })
	r.work = int(stmt.Steps())/writer.StepsPerCount*writer.StepsPerCount + hash.bytes/bytesPerStep
	return err
}

// forget follows a run with another result. If the call is interrupted, its next attempt must find the conflict again.
func (r *watchedRead) forget() {
	if r != nil {
		r.pages = sqlite.PageReads{}
	}
}

// isCurrent reports whether the committed rows are known to give the result.
func (r *watchedRead) isCurrent() bool { return r != nil && r.pages.IsCurrent() }

// skipper chooses the reads that one repetition of a read set can omit.
type skipper struct {
	dirty    sqlite.DirtyPages
	isLoaded bool
}

// skips must be called for each statement in turn.
func (s *skipper) skips(w *writer.Writer, o observed) bool {
	s.isLoaded = s.isLoaded && o.isRead
	if !o.watched.isCurrent() {
		return false
	}
	if !s.isLoaded {
		s.dirty.Load(w.Conn)
		s.isLoaded = true
	}
	return s.dirty.Spares(o.watched.pages)
}

// checkSkip executes a skipped read anyway, if CheckSkips has asked for that.
func (t *Transaction) checkSkip(w *writer.Writer, o observed) error {
	if t.m.wrongSkip == nil {
		return nil
	}
	before := w.AllSteps()
	o.watched = nil
	result, err := t.repeat(w, o, newResultHash())
	t.readSet.repeated -= w.AllSteps() - before
	if err != nil && !model.Deterministic(err) {
		return err
	}
	if result != o.result {
		t.m.wrongSkip(o.step.GetStatement().Sql)
	}
	return nil
}
