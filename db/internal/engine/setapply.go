package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

// Entries of different databases do not affect each other. So a Set applies the entries of a database together, in one
// batch, although those of others lie between them. The position follows in the order of the log.
//
// A barrier is an entry that affects all databases. It is applied alone, and all files are synced before and after it.
// So no replay executes an entry under the settings or the catalog of a later one.

// applier is the state of Set.Apply. Except for halting, it is guarded by Set.applying.
type applier struct {
	decoder model.Decoder
	// ahead contains the outcomes of applied entries that the position has not reached.
	ahead map[raft.Index]outcomeOfEntry
	// halting counts the goroutines that wait until ahead is empty. Meanwhile no file runs ahead.
	halting atomic.Int32
	// barriers counts the barriers, the snapshots and the calls of Condemn since the start.
	barriers uint64
	// err is the error of the last Apply. ended is closed at the end of the next one, if it is not nil.
	err   error
	ended chan struct{}
}

// outcomeOfEntry is the result of an entry, and the result chain of its database after it. The chain is zero if there
// is no such database, or if the result is its *OutageError.
type outcomeOfEntry struct {
	result raft.Result
	chain  model.Chain
}

// end informs those that wait for the end of a call that has changed the databases.
func (a *applier) end(err error) {
	a.err = err
	if a.ended != nil {
		close(a.ended)
		a.ended = nil
	}
}

// isAlone reports whether all entries before an entry, and none after it, must be applied when it is executed.
func isAlone(d model.Entry) bool { return d.IsBarrier() || d.Command.GetVerify() != nil }

// Apply executes committed entries, each in its database, see Engine.Apply. The result of an entry that its file
// already has is nil. That of an entry of a database with an outage is the *OutageError.
func (s *Set) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	s.applying.acquire()
	defer s.applying.release()
	defer func() { s.applier.end(err) }()
	if s.closed.Load() {
		return nil, model.ErrClosed
	}
	decoded, stop := s.root.decode(&s.applier.decoder, entries)
	defer s.applier.decoder.Release()
	defer model.Notify(s.advanced)
	if s.position == nil {
		end := slices.IndexFunc(decoded, changesCatalog)
		if end < 0 {
			return s.root.applyDecoded(decoded, stop)
		}
		// Also without entries this opens the writer, so that the state is current.
		results, err = s.root.applyDecoded(decoded[:end], nil)
		if err != nil || end > 0 {
			return results, err
		}
		if err := model.CheckIndex(decoded[0].ID, s.root.Applied()+1); err != nil {
			return nil, err
		}
		if err := s.beginPosition(); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(s.Quarantined(), s.root.suspension()); err != nil {
		return nil, err
	}
	if len(decoded) == 0 {
		return nil, stop
	}
	if err := model.CheckIndex(decoded[0].ID, s.position.Base.Applied.Index+1); err != nil {
		return nil, err
	}
	if end := slices.IndexFunc(decoded, isAlone); end >= 0 {
		decoded = decoded[:max(end, 1)]
	}
	setAges(decoded, s.position.Times)
	if decoded[0].IsBarrier() {
		return s.applyBarrier(decoded[0])
	}
	return s.applyRun(decoded)
}

// setAges gives each command the age of the cluster after it. t is as of the entry before the first.
func setAges(entries []model.Entry, t system.Times) {
	for i := range entries {
		if c := entries[i].Command; c != nil {
			t.Pass(c.Time)
			entries[i].Age = t.Age
		}
	}
}

// applyRun applies entries that are not barriers, until Config.BatchTime has passed.
func (s *Set) applyRun(entries []model.Entry) (results []raft.Result, err error) {
	defer s.publish()
	began := time.Now()
	for i, entry := range entries {
		o, isApplied := s.applier.ahead[entry.ID.Index]
		if !isApplied {
			if err != nil || i > 0 && s.root.config.exceedsBatchTime(began) {
				break
			}
			err = s.applyGroup(entries[i:])
			o, isApplied = s.applier.ahead[entry.ID.Index]
			if !isApplied {
				break
			}
		}
		s.advance(entry, o, nil)
		results = append(results, o.result)
	}
	return results, err
}

// applyGroup applies the first entry, and later ones of the same database. It adds their outcomes to applier.ahead.
func (s *Set) applyGroup(entries []model.Entry) error {
	if s.applier.ahead == nil {
		s.applier.ahead = make(map[raft.Index]outcomeOfEntry)
	}
	id, index := entries[0].Database(), entries[0].ID.Index
	stored, exists := s.position.Chains[id]
	if !exists {
		s.applier.ahead[index] = outcomeOfEntry{result: model.RefusedResult(index, model.ErrNoDatabase)}
		return nil
	}
	e, err := s.Load(id)
	if err != nil {
		return err
	}
	if s.Outage(id) == nil && e.Applied() < index {
		s.cuts.keep(id)
		done := func(results []raft.Result, chain []model.Chain) {
			for i, r := range results {
				s.applier.ahead[chain[i].Index] = outcomeOfEntry{r, chain[i]}
			}
		}
		own := group(entries, s.applier.halting.Load() > 0)
		err = e.contain(e.applyOwn(stored.Index, own, done))
	}
	_, isApplied := s.applier.ahead[index]
	switch o := s.Outage(id); {
	case o != nil && !isApplied:
		s.applier.ahead[index] = outcomeOfEntry{result: o}
	case o == nil && err != nil:
		return err
	case !isApplied: // the file has it from before a crash or a failure
		s.applier.ahead[index] = outcomeOfEntry{chain: e.Chain()}
	}
	return nil
}

// group returns the entries that have the database of the first one. If adjacent is set, it ends before any other
// entry.
func group(entries []model.Entry, adjacent bool) []model.Entry {
	id := entries[0].Database()
	end := slices.IndexFunc(entries, func(d model.Entry) bool { return d.Database() != id })
	if end < 0 {
		return entries
	}
	own := entries[:end:end]
	for i := end; i < len(entries) && !adjacent; i++ {
		if entries[i].Database() == id {
			own = append(own, entries[i])
		}
	}
	return own
}

// advance moves the position behind an applied entry. change, if not nil, adds or removes databases at the same time.
func (s *Set) advance(entry model.Entry, o outcomeOfEntry, change func(*files.SetPosition)) {
	delete(s.applier.ahead, entry.ID.Index)
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.chain != (model.Chain{}) {
		s.trail.Add(entry.Database(), s.position.Chains[entry.Database()], entry.ID.Index)
		s.position.SetChain(entry.Database(), o.chain)
	} else if outage, isSkipped := o.result.(*OutageError); isSkipped {
		s.position.Skip(entry.Database(), entry.ID.Index)
		if outage.Entry() == entry.ID.Index {
			s.position.Doubt(entry.Database(), entry.ID.Index)
		}
	}
	if change != nil {
		change(s.position)
	}
	if s.position.Advance(entry) {
		s.history.Add([]model.Chain{s.position.Chain})
	}
}

// beginPosition prepares the first entry about databases.
func (s *Set) beginPosition() error {
	s.syncing.acquire()
	defer s.syncing.release()
	if err := s.files().Begin(); err != nil {
		return fmt.Errorf("creating the directory of the databases: %w", err)
	}
	s.usePosition(files.NewSetPosition(s.root.State()))
	s.durable = raft.Base{}
	return nil
}

// endPosition undoes beginPosition after the entry was refused, so that the node has no further files.
func (s *Set) endPosition() error {
	s.syncing.acquire()
	defer s.syncing.release()
	clear(s.applier.ahead)
	s.usePosition(nil)
	return s.files().RemoveOthers(nil)
}

// applyBarrier applies a barrier to default, and lets the named databases follow. After an error without a result it
// can be repeated.
func (s *Set) applyBarrier(entry model.Entry) ([]raft.Result, error) {
	if err := s.CheckWaiting(entry); err != nil {
		return nil, err
	}
	s.applier.barriers++
	if _, _, err := s.sync(); err != nil {
		return nil, err
	}
	if _, isApplied := s.applier.ahead[entry.ID.Index]; !isApplied {
		err := s.applyGroup([]model.Entry{entry})
		if _, inDoubt := errors.AsType[*DoubtError](err); inDoubt && !s.root.State().HasCatalog() {
			err = errors.Join(err, s.endPosition()) // its replacement creates no catalog
		}
		if err != nil {
			return nil, err
		}
	}
	if s.root.Applied() < entry.ID.Index { // an error has followed the commit, so the new state is not published
		if _, err := s.root.Base(); err != nil {
			return nil, err
		}
	}
	o := s.applier.ahead[entry.ID.Index]
	if !s.root.State().HasCatalog() {
		return []raft.Result{o.result}, s.endPosition()
	}
	created, dropped, err := s.followCatalog(entry)
	if err != nil {
		return nil, err
	}
	s.advance(entry, o, func(l *files.SetPosition) {
		for id, stored := range created {
			l.SetChain(id, stored)
			s.outages.end(id)
		}
		for _, id := range dropped {
			l.RemoveChain(id)
		}
	})
	_, _, err = s.sync()
	s.loading.acquire()
	defer s.loading.release()
	s.catalog.Store(s.root.State().Catalog)
	for _, id := range dropped {
		// The stored position must not name missing files. After an error, the next start removes them.
		s.retire(id, err == nil)
	}
	s.publish()
	return []raft.Result{o.result}, err
}

// followCatalog informs the named databases of a barrier. It creates the file of a database that is new or reset, and
// returns its result chain. It also returns the databases that are no longer in the catalog.
func (s *Set) followCatalog(
	entry model.Entry,
) (created map[model.DatabaseID]model.Chain, dropped []model.DatabaseID, err error) {
	root := s.root.State()
	now := root.Catalog
	for id := range s.position.Chains {
		if _, exists := now.ByID[id]; !exists {
			s.cuts.keep(id)
			dropped = append(dropped, id)
		}
	}
	created = make(map[model.DatabaseID]model.Chain)
	id, reset := model.DatabaseID(entry.ID.Index), model.DatabaseID(entry.Command.GetResetDatabase().GetId())
	if _, isNew := now.ByID[id]; isNew {
		created[id], err = s.createNamed(entry.ID)
	} else if root.CheckReset(reset) == nil && model.ResetDatabases.In(root.Execution.Version) {
		created[reset], err = s.resetNamed(reset, entry.ID)
	}
	if err != nil {
		return nil, nil, err
	}
	s.loading.acquire()
	defer s.loading.release()
	for _, e := range s.loaded() {
		if slices.Contains(dropped, e.id) {
			continue
		}
		if failed := e.contain(s.followDefault(e)); s.Outage(e.id) == nil {
			err = errors.Join(err, failed)
		}
	}
	if s.root.State().Limits.KeepChanges == 0 { // an engine deletes its own
		err = errors.Join(err, s.files().RemoveChanges(func(id model.DatabaseID) bool { return s.engine(id) != nil }))
	}
	return created, dropped, err
}

// halt acquires s.applying at a moment when this process has applied no entry after the position.
func (s *Set) halt(ctx context.Context) error {
	s.applier.halting.Add(1)
	defer s.applier.halting.Add(-1)
	for {
		if err := s.applying.acquireWithin(ctx); err != nil || len(s.applier.ahead) == 0 {
			return err
		}
		if s.applier.ended == nil {
			s.applier.ended = make(chan struct{})
		}
		ended, err := s.applier.ended, s.applier.err
		s.applying.release()
		if err != nil {
			return err
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
