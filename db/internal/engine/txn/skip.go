package txn

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// If each statement replayed all reads before it, a transaction would cost the square of its length. So a SELECT
// remembers its pages, and runs again only if one of them has changed. A changed page is no conflict: only the result
// decides that, because most changes concern other rows of the page.

// watchedRead is what a SELECT knows about its last run. It is nil for other statements.
type watchedRead struct {
	pages sqlite.PageReads
	// work counts for each replay, also if that skips the read. A long transaction is likely to have conflicts, so it
	// should keep the lock however cheap its replays are.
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

// forget discards the pages of a run with another result. Otherwise the next attempt of an interrupted call would skip
// the read, and miss the conflict.
func (r *watchedRead) forget() {
	if r != nil {
		r.pages = sqlite.PageReads{}
	}
}

// isCurrent reports whether the committed rows are known to give the result.
func (r *watchedRead) isCurrent() bool { return r != nil && r.pages.IsCurrent() }

// skipper chooses the reads that one validation can omit.
type skipper struct {
	dirty    sqlite.DirtyPages
	isLoaded bool
}

// skips reports whether no page of a read has changed: neither by a commit since its last run, nor by the pending
// entries and the writes that the connection contains now. It must see each statement in turn, because each write may
// change further pages.
func (s *skipper) skips(w *writer.Writer, o observed) bool {
	s.isLoaded = s.isLoaded && o.IsRead
	if !o.watched.isCurrent() {
		return false
	}
	if !s.isLoaded {
		s.dirty.Load(w.Conn)
		s.isLoaded = true
	}
	return s.dirty.Spares(o.watched.pages)
}

// skip counts the work of a skipped read. If CheckSkips has asked for that, it executes the read anyway, at no cost.
func (p replay) skip(o observed) error {
	t := p.t
	t.readSet.work += o.watched.work
	if t.m.wrongSkip == nil {
		return nil
	}
	before := p.conn.Writer().AllSteps()
	o.watched = nil
	result, err := p.execute(o, newResultHash())
	t.readSet.work -= p.conn.Writer().AllSteps() - before
	if err != nil && !model.Deterministic(err) {
		return err
	}
	if result != o.result {
		t.m.wrongSkip(o.GetStatement().Sql)
	}
	return nil
}
