package engine

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A cut reads all databases as of one position, one after the other, while further entries are applied. Before the
// applier writes a file that the cut has not read yet, it freezes the file for the cut.
type cut struct {
	set      *Set
	files    files.Named
	position *files.SetPosition
	scratch  *files.Scratch
	ctx      context.Context
	cancel   context.CancelCauseFunc

	mu sync.Mutex // guards the fields below
	// unread contains the databases that the cut has yet to read. The file is nil until the applier has kept it.
	unread map[model.DatabaseID]*files.HeldFile
	// lacking contains the damage of each database that the cut cannot read.
	lacking map[model.DatabaseID]error
}

// cuts contains the open cuts of a Set.
type cuts struct {
	mu sync.Mutex
	// open is replaced and never modified.
	open []*cut
}

func (cs *cuts) all() []*cut {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.open
}

// keep must be called before the file of a database is written or removed.
func (cs *cuts) keep(id model.DatabaseID) {
	for _, c := range cs.all() {
		c.keep(id)
	}
}

// cancel ends all cuts.
func (cs *cuts) cancel(cause error) {
	for _, c := range cs.all() {
		c.cancel(cause)
	}
}

// beginCut begins a cut of the databases from an ID on, at the current position. The caller must hold s.applying, with
// no entry applied to them after the position, and must close the cut before the scratch.
func (s *Set) beginCut(ctx context.Context, from model.DatabaseID, scratch *files.Scratch) *cut {
	c := &cut{
		set: s, files: s.files(), position: s.position.Clone(), scratch: scratch,
		unread: make(map[model.DatabaseID]*files.HeldFile), lacking: make(map[model.DatabaseID]error),
	}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	for id := range c.position.Chains {
		if damage := s.DamageOf(id); id != model.DefaultID && damage != nil {
			c.lacking[id] = damage
		} else if id >= from {
			c.unread[id] = nil
		}
	}
	s.cuts.mu.Lock()
	defer s.cuts.mu.Unlock()
	s.cuts.open = append(slices.Clone(s.cuts.open), c)
	return c
}

// keep preserves the content of a database if the cut has yet to read it. An error ends the cut, and does not concern
// the applier.
func (c *cut) keep(id model.DatabaseID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f, isUnread := c.unread[id]; !isUnread || f != nil || c.ctx.Err() != nil {
		return
	}
	f, err := c.hold(id)
	if err != nil {
		c.cancel(err)
	}
	if f != nil {
		c.unread[id] = f
	}
}

// hold freezes a database, which must be at the position of the cut. It returns nil for a named one that is damaged,
// and adds it to c.lacking. The caller must hold c.mu.
func (c *cut) hold(id model.DatabaseID) (*files.HeldFile, error) {
	f, err := files.HoldFile(c.files, id)
	if err == nil {
		err = c.checkPlace(f)
		if err == nil {
			f.Freeze(c.scratch)
			return f, nil
		}
		err = errors.Join(err, f.Close())
	}
	if id == model.DefaultID && c.ctx.Err() == nil {
		c.set.root.noteDamage(c.set.root.generation.Load(), err)
	}
	if id == model.DefaultID || !model.Damaged(err) || c.ctx.Err() != nil { // a snapshot may have replaced the files
		return nil, err
	}
	delete(c.unread, id)
	c.lacking[id] = c.set.beginOutage(id, err).Cause
	return nil, nil
}

func (c *cut) checkPlace(f *files.HeldFile) error {
	if f.State.Chain.Index > c.position.Base.Applied.Index {
		return ErrReplaying
	}
	return f.Generation.CheckEnd(f.State.Chain, c.position.Chains[f.ID], 0)
}

// damageOf returns the reason why the cut lacks a database, or nil.
func (c *cut) damageOf(id model.DatabaseID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lacking[id]
}

// take removes a database from those that the cut has yet to read, and returns its file, or nil if it is not one of
// them.
func (c *cut) take(id model.DatabaseID) (*files.HeldFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, isUnread := c.unread[id]
	if err := context.Cause(c.ctx); err != nil || !isUnread {
		return nil, err
	}
	delete(c.unread, id)
	if f == nil {
		return c.hold(id)
	}
	return f, nil
}

// eachIntact calls read with each database, by increasing ID. For a named one that is damaged, it calls lacks instead.
func (c *cut) eachIntact(read func(*files.HeldFile) error, lacks func(id model.DatabaseID, damage error) error) error {
	for _, id := range c.position.IDs() {
		isIntact := false
		err := c.visit(id, func(f *files.HeldFile) error {
			if err := c.set.root.checkPages(c.ctx, f); err != nil {
				return err
			}
			isIntact = true
			return read(f)
		})
		if id != model.DefaultID && !isIntact && c.ctx.Err() == nil && (model.Damaged(err) || c.damageOf(id) != nil) {
			err = lacks(id, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// visit calls read with a database, or returns the reason why the cut lacks it.
func (c *cut) visit(id model.DatabaseID, read func(*files.HeldFile) error) error {
	f, err := c.take(id)
	if f != nil {
		err = errors.Join(read(f), f.Close())
	} else if err == nil {
		err = c.damageOf(id)
	}
	if err != nil && c.ctx.Err() != nil { // a snapshot may have replaced the files
		return context.Cause(c.ctx)
	}
	return err
}

// close releases the files that the cut has not read.
func (c *cut) close() (err error) {
	c.cancel(nil)
	cs := &c.set.cuts
	cs.mu.Lock()
	cs.open = slices.DeleteFunc(slices.Clone(cs.open), func(other *cut) bool { return other == c })
	cs.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.unread {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

// eachFile calls read with each database, by increasing ID. Unlike those of a cut, they are not at the same position.
// It omits named ones that are damaged, continues after another file that cannot be opened, and returns the first such
// error.
func (s *Set) eachFile(read func(*files.HeldFile) error) (unopened error) {
	s.root.connecting.RLock()
	defer s.root.connecting.RUnlock()
	life, ids := s.root.lifetime.Load(), []model.DatabaseID{model.DefaultID}
	if l := s.copyPosition(); l != nil {
		ids = l.IDs()
	}
	for _, id := range ids {
		if life.Err() != nil {
			return context.Cause(life)
		}
		if s.Outage(id) != nil {
			continue
		}
		if f, err := files.HoldFile(s.files(), id); err == nil {
			if err := errors.Join(read(f), f.Close()); err != nil {
				return err
			}
		} else if unopened == nil && (id == model.DefaultID || !model.Damaged(err)) {
			unopened = err
		}
	}
	return unopened
}
