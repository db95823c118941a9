package engine

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
)

// parent is all that an Engine knows of the other databases of its node.
type parent interface {
	// ageAfter returns the age of the cluster after the entries of all databases and a further one with a clock, or 0
	// if the age of default is that of the cluster.
	ageAfter(clock int64) int64
	// defaultState returns the committed state of default, from which the others inherit their settings.
	defaultState() *system.State
	HasSeveral() bool

	// markUsed records a use of the files of a named database. keepsIdle reports whether it may keep another idle
	// connection.
	markUsed(e *Engine)
	keepsIdle(e *Engine, idle int) bool

	Outage(id DatabaseID) *OutageError
	beginOutage(id DatabaseID, cause error) *OutageError

	beginCut(ctx context.Context, from DatabaseID) *cut
	cancelCuts(cause error)

	// Close closes all databases.
	Close() error
}

// nodeAge is parent.ageAfter, also for an Engine without a parent.
func (e *Engine) nodeAge(clock int64) int64 {
	if e.parent == nil {
		return 0
	}
	return e.parent.ageAfter(clock)
}

// inherit adds to the state of a file of the database what the file does not store.
func (e *Engine) inherit(s *system.State) {
	from := s
	if e.id != DefaultID {
		from = e.parent.defaultState()
	}
	s.Inherit(from, e.id)
}

// markUsed records a use of the engine, before which it may open connections. The caller may hold no lock but the
// writer's.
func (e *Engine) markUsed() {
	if e.id != DefaultID {
		e.parent.markUsed(e)
	}
}

// contain begins an outage if an error shows that the file of a named database is damaged or may not be written, and
// then returns the outage. It returns other errors unchanged.
func (e *Engine) contain(err error) error {
	_, inDoubt := errors.AsType[*DoubtError](err)
	if e.id == DefaultID || inDoubt || !Damaged(err) && model.SQLiteCode(err) != sqlite.CodeReadOnly {
		return err
	}
	return e.parent.beginOutage(e.id, err)
}

// setParent is the parent of the engines of a Set.
type setParent struct{ *Set }

func (p setParent) ageAfter(clock int64) int64 {
	now := p.published.Load()
	if now == nil {
		return 0
	}
	t := now.Times
	t.Pass(clock)
	return t.Age
}

func (p setParent) defaultState() *system.State { return p.root.State() }
func (p setParent) markUsed(e *Engine)          { p.open.markUsed(e) }
func (p setParent) cancelCuts(cause error)      { p.cuts.cancel(cause) }

// keepsIdle divides the readers among the open databases.
func (p setParent) keepsIdle(e *Engine, idle int) bool {
	return e.isOpen.Load() && idle*int(p.open.count.Load()) < e.config.MaxReaders
}
