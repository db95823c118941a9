package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/raft"
)

// Entries of different databases do not affect each other. So a Set applies the entries of a database together, in one batch,
// although those of others lie between them. The position follows in the order of the log.
//
// A barrier is an entry that affects all databases. It is applied alone, and all files are synced before and after it. So no replay
// executes an entry under the settings or the catalog of a later one.

// applier is the state of Set.Apply. Except for halting, it is guarded by Set.applying.
type applier struct {
	decoder entryDecoder
	// ahead contains the outcomes of applied entries that the position has not reached.
	ahead map[raft.Index]outcomeOfEntry
	// halting counts the goroutines that wait until ahead is empty. Meanwhile no file runs ahead.
	halting atomic.Int32
	// barriers counts the barriers and the snapshots since the start.
	barriers uint64
	// err is the error of the last Apply. ended is closed at the end of the next one, if it is not nil.
	err   error
	ended chan struct{}
}

// outcomeOfEntry is the result of an entry, and the mark of its database after it. The mark is zero if there is no such
// database, or if the result is its *OutageError.
type outcomeOfEntry struct {
	result raft.Result
	mark   Chain
}

// end informs those that wait for the end of a call that has changed the databases.
func (a *applier) end(err error) {
	if a.err = err; a.ended != nil {
		close(a.ended)
		a.ended = nil
	}
}

// isBarrier reports whether an entry affects all databases.
func (d *decodedEntry) isBarrier() bool {
	switch d.command.GetBody().(type) {
	case *commandpb.Command_ChangeSettings, *commandpb.Command_SetTime, *commandpb.Command_SetExecution:
		return true
	}
	return command.ChangesCatalog(d.command)
}

// isAlone reports whether all entries before an entry, and none after it, must be applied when it is executed.
func isAlone(d decodedEntry) bool { return d.isBarrier() || d.command.GetVerify() != nil }

// Apply executes committed entries, each in its database, see Engine.Apply. The result of an entry that its file already has is nil.
// That of an entry of a database with an outage is the *OutageError.
func (s *Set) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	s.applying.acquire()
	defer s.applying.release()
	defer func() { s.applier.end(err) }()
	if s.closed.Load() {
		return nil, ErrClosed
	}
	if s.ledger == nil {
		if results, err = s.root.Apply(entries); !errors.Is(err, errNeedsSet) {
			return results, err
		} else if len(results) > 0 {
			return results, nil
		}
		if err := s.beginLedger(); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(s.Quarantined(), s.root.suspension()); err != nil {
		return nil, err
	}
	decoded, stop := s.applier.decoder.decode(s.ledger.base.Applied.Index, entries, nil)
	defer s.applier.decoder.release()
	if len(decoded) == 0 {
		return nil, stop
	}
	defer notify(s.advanced)
	if end := slices.IndexFunc(decoded, isAlone); end >= 0 {
		decoded = decoded[:max(end, 1)]
	}
	setAges(decoded, s.ledger.times)
	if decoded[0].isBarrier() {
		return s.applyBarrier(decoded[0])
	}
	return s.applyRun(decoded)
}

// setAges gives each command the age of the cluster after it. t is as of the entry before the first.
func setAges(entries []decodedEntry, t times) {
	for i := range entries {
		if c := entries[i].command; c != nil {
			t.pass(c.Time)
			entries[i].age = t.age
		}
	}
}

// applyRun applies entries that are not barriers, until Config.BatchTime has passed.
func (s *Set) applyRun(entries []decodedEntry) (results []raft.Result, err error) {
	defer s.publish()
	began := time.Now()
	for i, entry := range entries {
		o, isApplied := s.applier.ahead[entry.ID.Index]
		if !isApplied {
			if err != nil || i > 0 && s.root.config.exceedsBatchTime(began) {
				break
			}
			err = s.applyGroup(entries[i:])
			if o, isApplied = s.applier.ahead[entry.ID.Index]; !isApplied {
				break
			}
		}
		s.advance(entry, o, nil)
		results = append(results, o.result)
	}
	return results, err
}

// applyGroup applies the first entry, and later ones of the same database. It adds their outcomes to applier.ahead.
func (s *Set) applyGroup(entries []decodedEntry) error {
	a := &s.applier
	if a.ahead == nil {
		a.ahead = make(map[raft.Index]outcomeOfEntry)
	}
	id, index := entries[0].database(), entries[0].ID.Index
	mark, exists := s.ledger.marks[id]
	if !exists {
		a.ahead[index] = outcomeOfEntry{result: refusedResult(index, ErrNoDatabase)}
		return nil
	}
	e, err := s.Load(id)
	if err != nil {
		return err
	}
	if s.Outage(id) == nil && e.Applied() < index {
		s.cuts.keep(id)
		err = e.contain(e.applyOwn(mark.Index, group(entries, a.halting.Load() > 0), func(results []raft.Result, chain []Chain) {
			for i, r := range results {
				a.ahead[chain[i].Index] = outcomeOfEntry{r, chain[i]}
			}
		}))
	}
	_, isApplied := a.ahead[index]
	switch o := s.Outage(id); {
	case o != nil && !isApplied:
		a.ahead[index] = outcomeOfEntry{result: o}
	case o == nil && err != nil:
		return err
	case !isApplied: // the file has it from before a crash or a failure
		a.ahead[index] = outcomeOfEntry{mark: e.Chain()}
	}
	return nil
}

// group returns the entries that have the database of the first one. If adjacent is set, it ends before any other entry.
func group(entries []decodedEntry, adjacent bool) []decodedEntry {
	id := entries[0].database()
	end := slices.IndexFunc(entries, func(d decodedEntry) bool { return d.database() != id })
	if end < 0 {
		return entries
	}
	own := entries[:end:end]
	for i := end; i < len(entries) && !adjacent; i++ {
		if entries[i].database() == id {
			own = append(own, entries[i])
		}
	}
	return own
}

// advance moves the position behind an applied entry. change, if not nil, adds or removes databases at the same time.
func (s *Set) advance(entry decodedEntry, o outcomeOfEntry, change func(*ledger)) {
	delete(s.applier.ahead, entry.ID.Index)
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.mark != (Chain{}) {
		s.ledger.setMark(entry.database(), o.mark)
	} else if _, isSkipped := o.result.(*OutageError); isSkipped {
		s.ledger.skip(entry.database(), entry.ID.Index)
	}
	if change != nil {
		change(s.ledger)
	}
	if s.ledger.advance(entry) {
		s.history.add([]Chain{s.ledger.chain})
	}
}

// beginLedger prepares the first entry about databases.
func (s *Set) beginLedger() error {
	s.syncing.acquire()
	defer s.syncing.release()
	if err := s.files().begin(); err != nil {
		return fmt.Errorf("creating the directory of the databases: %w", err)
	}
	s.useLedger(newLedger(s.root.committed.Load()))
	s.durable = raft.Base{}
	return nil
}

// endLedger undoes beginLedger after the entry was refused, so that the node has no further files.
func (s *Set) endLedger() error {
	s.syncing.acquire()
	defer s.syncing.release()
	clear(s.applier.ahead)
	s.useLedger(nil)
	return s.files().removeOthers(nil)
}

// applyBarrier applies a barrier to default, and lets the named databases follow. After an error without a result it can be repeated.
func (s *Set) applyBarrier(entry decodedEntry) ([]raft.Result, error) {
	s.applier.barriers++
	if _, err := s.sync(); err != nil {
		return nil, err
	}
	if _, isApplied := s.applier.ahead[entry.ID.Index]; !isApplied {
		if err := s.applyGroup([]decodedEntry{entry}); err != nil {
			return nil, err
		}
	}
	if s.root.Applied() < entry.ID.Index { // an error has followed the commit, so the new state is not published
		if _, err := s.root.Base(); err != nil {
			return nil, err
		}
	}
	o := s.applier.ahead[entry.ID.Index]
	if !s.root.committed.Load().hasCatalog() {
		return []raft.Result{o.result}, s.endLedger()
	}
	created, dropped, err := s.followCatalog(entry)
	if err != nil {
		return nil, err
	}
	s.advance(entry, o, func(l *ledger) {
		for id, mark := range created {
			l.setMark(id, mark)
			s.outages.end(id)
		}
		for _, id := range dropped {
			l.removeMark(id)
		}
	})
	_, err = s.sync()
	s.loading.acquire()
	defer s.loading.release()
	s.catalog.Store(s.root.committed.Load().catalog)
	for _, id := range dropped {
		s.retire(id, err == nil) // the stored ledger must not name missing files; otherwise the next start removes them
	}
	s.publish()
	return []raft.Result{o.result}, err
}

// followCatalog informs the named databases of a barrier. It creates the file of a database that is new or reset, and returns its
// mark. It also returns the databases that are no longer in the catalog.
func (s *Set) followCatalog(entry decodedEntry) (created map[DatabaseID]Chain, dropped []DatabaseID, err error) {
	root := s.root.committed.Load()
	now := root.catalog
	for id := range s.ledger.marks {
		if _, exists := now.byID[id]; !exists {
			s.cuts.keep(id)
			dropped = append(dropped, id)
		}
	}
	created = make(map[DatabaseID]Chain)
	id, reset := DatabaseID(entry.ID.Index), DatabaseID(entry.command.GetResetDatabase().GetId())
	if _, isNew := now.byID[id]; isNew {
		created[id], err = s.createNamed(entry.ID)
	} else if root.checkReset(reset) == nil && resetDatabases.in(root.execution.version) {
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
		if failed := e.contain(e.followDefault()); s.Outage(e.id) == nil {
			err = errors.Join(err, failed)
		}
	}
	if s.root.committed.Load().limits.keepChanges == 0 { // an engine deletes its own
		err = errors.Join(err, s.files().removeChanges(func(id DatabaseID) bool { return s.engine(id) != nil }))
	}
	return created, dropped, err
}

// halt acquires s.applying at a moment when this process has applied no entry after the position.
func (s *Set) halt(ctx context.Context) error {
	a := &s.applier
	a.halting.Add(1)
	defer a.halting.Add(-1)
	for {
		if err := s.applying.acquireWithin(ctx); err != nil || len(a.ahead) == 0 {
			return err
		}
		if a.ended == nil {
			a.ended = make(chan struct{})
		}
		ended, err := a.ended, a.err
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
