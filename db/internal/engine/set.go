package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

// Set contains all databases of a node, each with its own Engine, and applies the one log to them. It implements
// raft.Snapshotter. Until the first entry about databases, it only passes calls to the engine of default.
//
// Methods that Engine has too describe or change the whole node. Entries, snapshots and the quarantine must reach the
// engines only through the Set. The rules for concurrent calls are those of Engine.
type Set struct {
	// root is the engine of default.
	root *Engine

	// applying is held while entries or a snapshot change the databases. syncing is held while the stored position is
	// replaced, and loading while engines are added, removed or informed of a change. They are acquired in this order.
	applying, syncing, loading lock
	applier                    applier
	// durable is the stored position. It is guarded by syncing.
	durable raft.Base

	// mu guards history, trail and changes of position, which also need applying. position is nil while default has
	// no catalog.
	mu       sync.Mutex
	position *files.SetPosition
	history  model.ChainHistory
	trail    model.ChainTrail
	// published is the published copy of position, or nil if there is none.
	published atomic.Pointer[files.Position]
	// catalog contains the databases whose files exist.
	catalog atomic.Pointer[system.Catalog]

	// engines contains the *Engine of each named database that was used, by DatabaseID.
	engines sync.Map
	outages outageTable
	// log is the argument of UseLog, or nil.
	log  atomic.Pointer[Log]
	open *openFiles
	cuts cuts
	// keeper is the argument of UseKeeper, or nil.
	keeper files.Keeper

	// advanced holds a signal when the position is not durable.
	advanced chan struct{}
	closed   atomic.Bool
	stop     chan struct{}
	working  sync.WaitGroup
}

// lock is a mutex for which a goroutine can stop waiting. Waiters acquire it in the order of their arrival.
type lock chan struct{}

func newLock() lock { return make(lock, 1) }

func (l lock) acquire() { l <- struct{}{} }
func (l lock) release() { <-l }

func (l lock) acquireWithin(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// OpenSet creates or opens the databases in a directory, see Open. It opens only the file of default. The caller must
// close the Set.
func OpenSet(config Config) (_ *Set, err error) {
	s := &Set{
		applying: newLock(), syncing: newLock(), loading: newLock(), advanced: make(chan struct{}, 1),
		stop: make(chan struct{}),
	}
	s.outages.begun = make(chan struct{}, 1)
	s.root, err = openDefault(config, s)
	if err != nil {
		return nil, err
	}
	s.root.verifications.begun = make(chan struct{}, 1)
	s.open = newOpenFiles(s.root)
	l, err := s.storedPosition()
	if err == nil {
		err = s.files().SetAsideUnknown(s.root.State(), l)
	}
	if err == nil {
		err = s.files().RemoveOthers(l)
	}
	if err != nil {
		return nil, errors.Join(err, s.root.close())
	}
	s.usePosition(l)
	if l != nil {
		s.checkDefault()
	}
	s.root.disk.Holders.Set(files.ChangeFeeds, feedHolder{s})
	s.working.Go(func() { s.open.run(s.stop) })
	s.working.Go(s.keepDurable)
	return s, nil
}

// storedPosition returns the position that belongs to default, or nil if the node has no catalog. A crash during the
// first entry about databases can leave a position without a catalog. If it has a named database, default lacks
// entries.
func (s *Set) storedPosition() (*files.SetPosition, error) {
	l, err := s.files().ReadPosition()
	switch hasCatalog := s.root.State().HasCatalog(); {
	case err != nil && (hasCatalog || !errors.Is(err, fs.ErrNotExist)):
		return nil, fmt.Errorf("%w; restore that file, or replace this node", err)
	case hasCatalog, l != nil && len(l.Chains) > 1:
		return l, nil
	}
	return nil, nil
}

// usePosition continues with a stored position, or without one, and looks for the files that it names.
func (s *Set) usePosition(l *files.SetPosition) {
	s.mu.Lock()
	s.position, s.history, s.trail = l, model.ChainHistory{}, model.ChainTrail{}
	s.mu.Unlock()
	if l == nil {
		s.outages.change(func(all map[model.DatabaseID]*OutageError) { clear(all) })
		s.catalog.Store(system.OnlyDefault)
		s.published.Store(nil)
		return
	}
	s.durable = l.Base
	s.catalog.Store(s.root.State().Databases().Restrict(l.Chains))
	s.outages.change(func(all map[model.DatabaseID]*OutageError) {
		clear(all)
		for _, id := range l.IDs()[1:] {
			g, err := s.files().Find(id)
			s.open.setSize(id, g.Size())
			switch {
			case l.Doubtful[id] != 0:
				all[id] = s.newOutage(id, errors.Join(awaitedEntry(l.Doubtful[id]), err))
			case model.Damaged(err):
				all[id] = s.newOutage(id, err)
			case l.Skipped[id] != 0:
				all[id] = s.newOutage(id, model.Damagef("%s was damaged at entry %d", g.File(), l.Skipped[id]))
			}
		}
	})
	s.publish()
}

// publish makes the position visible. The caller must hold s.applying.
func (s *Set) publish() { s.published.Store(new(s.position.Position)) }

// files locates the files of the named databases.
func (s *Set) files() files.Named { return s.root.generation.Load().Named() }

// Close waits for a running Apply, and closes all databases, see Engine.Close. Further calls have no effect.
func (s *Set) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	close(s.stop)
	s.applying.acquire()
	defer s.applying.release()
	if _, _, err := s.sync(); err != nil {
		s.root.log.Warn("the next start applies the newest entries again", "err", err)
	}
	errs := []error{s.root.close()}
	s.loading.acquire()
	defer s.loading.release()
	for _, e := range s.loaded() {
		errs = append(errs, e.close())
	}
	s.working.Wait()
	return errors.Join(errs...)
}

// Default returns the engine of the database "default", which also describes the cluster.
func (s *Set) Default() *Engine { return s.root }

// Databases returns default, followed by the named databases in the order of their names. It omits unfinished ones.
func (s *Set) Databases() []model.Database { return s.catalog.Load().Finished() }

// Lookup returns the database with a name.
func (s *Set) Lookup(name string) (model.Database, bool) {
	d, exists := s.catalog.Load().ByName[name]
	return d, exists
}

// Engine returns the engine of a database, or ErrNoDatabase. It is the same one until the database is dropped. The Set
// closes it. If the database has an outage, Engine returns its cause.
func (s *Set) Engine(id model.DatabaseID) (*Engine, error) {
	e, err := s.Load(id)
	if o := s.Outage(id); err == nil && o != nil {
		return nil, o.Cause
	}
	return e, err
}

// Load is Engine, but also returns the engine of a database with an outage, which refuses all use until the outage
// ends.
func (s *Set) Load(id model.DatabaseID) (*Engine, error) {
	if e := s.engine(id); e != nil {
		return e, nil
	}
	s.loading.acquire()
	defer s.loading.release()
	_, exists := s.catalog.Load().ByID[id]
	switch e := s.engine(id); {
	case e != nil:
		return e, nil
	case s.closed.Load():
		return nil, model.ErrClosed
	case !exists:
		return nil, model.ErrNoDatabase
	case s.Quarantined() != nil: // it may have dropped its files
		return nil, s.Quarantined()
	}
	if err := s.root.lockoutWithin(id, lockedOutPause); err != nil {
		return nil, err
	}
	e, err := s.openNamed(id)
	if err != nil {
		return nil, err
	}
	s.engines.Store(id, e)
	return e, nil
}

// engine returns the engine of a database if it is loaded, or nil.
func (s *Set) engine(id model.DatabaseID) *Engine {
	if id == model.DefaultID {
		return s.root
	}
	found, _ := s.engines.Load(id)
	e, _ := found.(*Engine)
	return e
}

// loaded returns the engines of the named databases that were used.
func (s *Set) loaded() (all []*Engine) {
	for _, e := range s.engines.Range {
		all = append(all, e.(*Engine))
	}
	return all
}

// Awake returns the engines whose files are open, beginning with default.
func (s *Set) Awake() []*Engine { return append([]*Engine{s.root}, s.open.engines()...) }

// retire forgets a database that is no longer in the catalog. Its engine is closed in the background, because that
// waits for reads. Afterwards its files are deleted if remove is set. The caller must hold s.loading.
func (s *Set) retire(id model.DatabaseID, remove bool) {
	e, files := s.engine(id), s.files()
	s.engines.Delete(id)
	s.root.feeds.forget(id)
	s.outages.end(id)
	if e != nil {
		close(e.dropped)
	}
	s.working.Go(func() {
		var err error
		if e != nil {
			err = e.close()
		}
		s.open.forget(id)
		if remove {
			err = errors.Join(err, files.Remove(id))
		}
		if err != nil {
			s.root.log.Warn("closing a database that was dropped", "database", uint64(id), "err", err)
		}
	})
}

// Quarantine stops the use of all databases, see Engine.Quarantine.
func (s *Set) Quarantine(found model.Chain, why error) bool {
	s.applying.acquire()
	defer s.applying.release()
	if now, kept := s.ChainAt(found.Index); found != (model.Chain{}) && (!kept || now != found) {
		return false
	}
	for _, e := range s.Awake() {
		e.Quarantine(model.Chain{}, why) // it ends the open transaction
	}
	return true
}

// Quarantined returns the reason why the databases are quarantined, wrapped in ErrQuarantined, or nil.
func (s *Set) Quarantined() error { return s.root.Quarantined() }

// Generation returns the name of the current generation of default, which a snapshot replaces.
func (s *Set) Generation() string { return s.root.Generation() }

// Applying reports whether an entry of any database is being applied, and describes the work.
func (s *Set) Applying() (_ Work, applies bool) { return s.root.Applying() }

// Base returns the position of the node in the log, see raft.Machine. After a crash, files may be ahead of it.
func (s *Set) Base() (raft.Base, error) {
	if s.closed.Load() {
		return raft.Base{}, model.ErrClosed
	}
	if p := s.published.Load(); p != nil {
		return p.Base, nil
	}
	return s.root.Base()
}
