package engine

import (
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
)

// This file contains what an Engine takes from the Set that it belongs to, and what it reports to it.

// nodeAge returns the age of the cluster after the entries of all databases and a further one with a clock, or 0 if the
// age of default is that of the cluster.
func (e *Engine) nodeAge(clock int64) int64 {
	if e.set == nil {
		return 0
	}
	now := e.set.published.Load()
	if now == nil {
		return 0
	}
	t := now.Times
	t.Pass(clock)
	return t.Age
}

// inherit adds to the state of a file of the database what the file does not store.
func (e *Engine) inherit(s *system.State) {
	from := s
	if e.id != model.DefaultID {
		from = e.set.root.State()
	}
	s.Inherit(from, e.id)
}

// markUsed records a use of the engine, before which it may open connections. The caller may hold no lock but the
// writer's.
func (e *Engine) markUsed() {
	if e.id != model.DefaultID {
		e.set.open.markUsed(e)
	}
}

// contain begins an outage if an error shows that the file of a named database is damaged or may not be written, and
// then returns the outage. Without ConfirmErrors, so does a doubt. It returns other errors unchanged.
func (e *Engine) contain(err error) error {
	isUnusable := model.Damaged(err) || model.SQLiteCode(err) == sqlite.CodeReadOnly
	if _, inDoubt := errors.AsType[*DoubtError](err); inDoubt {
		isUnusable = !e.config.ConfirmErrors
	}
	if e.id == model.DefaultID || !isUnusable {
		return err
	}
	return e.set.beginOutage(e.id, err)
}
