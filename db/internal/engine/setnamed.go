package engine

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// followDefault makes a named database use what it inherits from default now. If that has changed, its open transaction
// ends.
func (s *Set) followDefault(e *Engine) error {
	if e.State().IsCurrentWith(s.root.State(), e.id) {
		return nil
	}
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	next := *e.State()
	e.inherit(&next)
	e.publish(&next, nil)
	if h.Writer() == nil {
		e.changes.Rest()
	} else if err := h.Writer().Load(); err != nil {
		h.Abandon()
		return err
	}
	return e.followVersion(h)
}

// openNamed opens the engine of a named database.
func (s *Set) openNamed(id model.DatabaseID) (*Engine, error) {
	root := s.root
	g, missing := s.files().Find(id)
	if missing != nil && !model.Damaged(missing) {
		return nil, missing
	}
	e := &Engine{
		shared: root.shared, set: s, id: id, dropped: make(chan struct{}),
		config: root.config, log: root.log.With("database", uint64(id)),
	}
	openFile := func(h *txn.Hold) (*system.State, error) { return s.openNamedFile(e, h, g, missing) }
	if err := e.open(g, s.files().ChangesDir(id), openFile); err != nil {
		return nil, fmt.Errorf("opening the database in %s: %w", g.Dir, err)
	}
	e.markUsed()
	return e, nil
}

// openNamedFile opens the writer of a named database. err is the error of finding its file. If the file is damaged or
// missing, an outage begins instead.
func (s *Set) openNamedFile(e *Engine, h *txn.Hold, g files.Generation, err error) (*system.State, error) {
	var w *writer.Writer
	if err == nil && s.Outage(e.id) == nil {
		w, err = e.openWriter(g, false)
		w, err = checkedWriter(w, g.AsDamage(err), func(file *system.State) error {
			if err := s.checkComplete(e.id, g, file); err != nil {
				return err
			}
			return g.RemoveOthers(file.Upload)
		})
	}
	if w != nil {
		h.SetWriter(w)
		return &w.State, nil
	}
	err = e.contain(err)
	if s.Outage(e.id) == nil {
		return nil, cmp.Or[error](err, errReplaced)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stateWithoutFile(e.id, s.position.Chains[e.id]), nil
}

// checkedWriter returns the results of openWriter if check accepts the state of the file. Otherwise it closes the
// writer.
func checkedWriter(w *writer.Writer, err error, check func(*system.State) error) (*writer.Writer, error) {
	if err != nil {
		return nil, err
	}
	if err := check(&w.State); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// stateWithoutFile returns the state of a named database with an outage.
func (s *Set) stateWithoutFile(id model.DatabaseID, chain model.Chain) *system.State {
	named := &system.State{Format: system.CatalogFormat, Cluster: s.root.Cluster(), Chain: chain}
	named.Base.Applied.Index = chain.Index
	named.Inherit(s.root.State(), id)
	return named
}

// createNamed creates the file of the database that an entry has added to the catalog, and returns its result chain. It
// replaces what an earlier attempt has left.
func (s *Set) createNamed(entry raft.EntryID) (model.Chain, error) {
	g := s.files().First(model.DatabaseID(entry.Index))
	if err := g.RemoveAll(); err != nil {
		return model.Chain{}, err
	}
	chain, err := s.createEmpty(g, entry)
	if err != nil {
		return model.Chain{}, err
	}
	s.open.setSize(model.DatabaseID(entry.Index), g.Size())
	return chain, g.Commit(wal.OS())
}

// resetNamed replaces the file of a database by an empty one as of an entry, and returns its result chain.
func (s *Set) resetNamed(id model.DatabaseID, entry raft.EntryID) (model.Chain, error) {
	s.cuts.keep(id)
	e, err := s.Load(id)
	if err != nil {
		return model.Chain{}, err
	}
	g := e.generation.Load().Next()
	if err := g.Remove(); err != nil {
		return model.Chain{}, err
	}
	chain, err := s.createEmpty(g, entry)
	if err != nil {
		return model.Chain{}, err
	}
	file, err := e.stateOf(g)
	if err != nil {
		return model.Chain{}, err
	}
	s.announce(files.ByReset, entry.Index, nil, []model.DatabaseID{id})
	return chain, e.replaceFile(g, file)
}

// createEmpty creates a generation of a named database whose first entry is given, and returns its result chain.
func (s *Set) createEmpty(g files.Generation, entry raft.EntryID) (chain model.Chain, _ error) {
	err := s.root.create(g, func(w *writer.Writer) error {
		err := w.CreateNamed(s.root.Cluster(), entry)
		chain = w.State.Chain
		return err
	})
	if err != nil {
		return model.Chain{}, fmt.Errorf("creating %s: %w", g.Path(), err)
	}
	return chain, nil
}
