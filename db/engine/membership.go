package engine

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// membership is the place of an Engine in its Set. The zero value is that of a single database.
type membership struct {
	set *Set
	id  DatabaseID
	// dropped is the result of Dropped. It is nil for default.
	dropped chan struct{}
	// isAwake reports whether the engine counts as one with open files, and used is when it was last used. See type openFiles.
	isAwake atomic.Bool
	used    atomic.Int64
}

// ID returns the ID of the database.
func (e *Engine) ID() DatabaseID { return e.id }

// Dropped returns a channel that is closed when the database is dropped. Afterwards the engine is closed.
func (e *Engine) Dropped() <-chan struct{} { return e.dropped }

// nodeAge returns the age of the cluster after the entries of all databases and a further one with the given clock. It returns 0 if
// there is only one database, whose own age is that of the cluster.
func (m *membership) nodeAge(clock int64) int64 {
	if m.set == nil {
		return 0
	}
	p := m.set.published.Load()
	if p == nil {
		return 0
	}
	t := p.times
	t.pass(clock)
	return t.age
}

// heritage is what a named database takes from default instead of storing it. Entries that change it are barriers, so it is
// the same for an entry on all replicas, also in a replay.
type heritage struct {
	limits    settings
	execution execution
	timeSet   raft.Index
	maxSize   int64
}

// heritageOf returns the heritage of a database. s is the state of default.
func (s *state) heritageOf(id DatabaseID) heritage {
	return heritage{s.limitsOf(id), s.execution, s.timeSet, s.maxSizeOf(id)}
}

// complete adds to the state of the file what it does not store.
func (m *membership) complete(s *state) {
	if m.id == DefaultID {
		s.limits, s.maxSize = s.limitsOf(DefaultID), s.maxSizeOf(DefaultID)
		return
	}
	parent := m.set.root.committed.Load()
	h := parent.heritageOf(m.id)
	s.settings, s.limits, s.execution, s.timeSet, s.maxSize = parent.settings, h.limits, h.execution, h.timeSet, h.maxSize
	if s.base.Applied.Index < s.timeSet {
		s.time = 0 // the clock of the next entry replaces it
	}
}

// followDefault makes a named database use its current heritage. If that has changed, its open transaction ends.
func (e *Engine) followDefault() error {
	own := e.committed.Load()
	if e.set.root.committed.Load().heritageOf(e.id) == (heritage{own.limits, own.execution, own.timeSet, own.maxSize}) {
		return nil
	}
	e.evict()
	defer e.applying.Unlock()
	s := *e.committed.Load()
	e.complete(&s)
	e.publish(&s, nil)
	if e.writer == nil {
		e.changes.Rest()
	} else if err := e.writer.load(); err != nil {
		e.abandon()
		return err
	}
	return e.followVersion()
}

// openNamed opens the engine of a named database.
func (s *Set) openNamed(id DatabaseID) (*Engine, error) {
	root := s.root
	g, missing := s.files().find(id)
	if missing != nil && !Damaged(missing) {
		return nil, missing
	}
	e := &Engine{
		host: root.host, membership: membership{set: s, id: id, dropped: make(chan struct{})},
		config: root.config, log: root.log.With("database", uint64(id)),
	}
	if err := e.open(g, s.files().changesDir(id), func() (*state, error) { return e.openNamedFile(g, missing) }); err != nil {
		return nil, fmt.Errorf("opening the database in %s: %w", g.dir, err)
	}
	e.touch()
	return e, nil
}

// openNamedFile opens the writer of a named database. If its file is damaged or missing, an outage begins instead.
func (e *Engine) openNamedFile(g generation, missing error) (*state, error) {
	s, err := e.set, missing
	if err == nil && s.Outage(e.id) == nil {
		w, unopened := e.openWriter(g, false)
		e.writer, err = checkedWriter(w, g.asDamage(unopened), func(file *state) error {
			if err := s.checkComplete(e.id, g, file); err != nil {
				return err
			}
			return g.removeOthers(file.upload)
		})
	}
	if e.writer != nil {
		return &e.writer.state, nil
	}
	if err = e.contain(err); s.Outage(e.id) == nil {
		return nil, cmp.Or[error](err, errReplaced)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.stateWithoutFile(s.ledger.marks[e.id]), nil
}

// checkedWriter returns the results of openWriter if check accepts the state of the file. Otherwise it closes the writer.
func checkedWriter(w *writer, err error, check func(*state) error) (*writer, error) {
	if err != nil {
		return nil, err
	}
	if err := check(&w.state); err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// stateWithoutFile returns the state of a named database with an outage.
func (e *Engine) stateWithoutFile(mark Chain) *state {
	s := &state{format: CatalogFormat, cluster: e.set.root.Cluster(), chain: mark}
	s.base.Applied.Index = mark.Index
	e.complete(s)
	return s
}

// createNamed creates the file of the database that an entry has added to the catalog, and returns its result chain. It replaces
// what an earlier attempt has left.
func (s *Set) createNamed(entry raft.EntryID) (Chain, error) {
	g := s.files().first(DatabaseID(entry.Index))
	if err := removeTree(g.dir); err != nil {
		return Chain{}, err
	}
	mark, err := s.createEmpty(g, entry)
	if err != nil {
		return Chain{}, err
	}
	s.open.setSize(DatabaseID(entry.Index), g.size())
	return mark, g.commit(wal.OS())
}

// resetNamed replaces the file of a database by an empty one as of an entry, and returns its result chain.
func (s *Set) resetNamed(id DatabaseID, entry raft.EntryID) (Chain, error) {
	s.cuts.keep(id)
	e, err := s.Load(id)
	if err != nil {
		return Chain{}, err
	}
	g := e.generation.Load().next()
	if err := removeTree(g.path()); err != nil {
		return Chain{}, err
	}
	mark, err := s.createEmpty(g, entry)
	if err != nil {
		return Chain{}, err
	}
	file, err := e.stateOf(g)
	if err != nil {
		return Chain{}, err
	}
	return mark, e.replaceFile(g, file)
}

// createEmpty creates a generation of a named database whose first entry is given, and returns its result chain.
func (s *Set) createEmpty(g generation, entry raft.EntryID) (Chain, error) {
	if err := g.begin(); err != nil {
		return Chain{}, err
	}
	w, err := s.root.openWriter(g, true)
	if err != nil {
		return Chain{}, err
	}
	w.state.format, w.state.cluster = CatalogFormat, s.root.Cluster()
	w.state.base.Applied, w.state.chain = entry, Chain{entry.Index, mix(0, uint64(entry.Index))}
	if err = w.begin(); err == nil {
		err = w.conn.Exec(stripComments(catalogSQL))
	}
	if err == nil {
		err = w.commit()
	}
	if err := errors.Join(err, w.finish(), w.close()); err != nil {
		return Chain{}, fmt.Errorf("creating %s: %w", filepath.Dir(g.file()), err)
	}
	return w.state.chain, nil
}
