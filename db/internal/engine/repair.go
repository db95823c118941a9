package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft"
)

// repairChunk is the number of bytes of the log that a repair reads at once.
const repairChunk = 1 << 20

// errRepairing ends the uses of a database that began before its outage.
const errRepairing model.Interruption = "the database is being repaired"

// errRepairOvertaken ends a repair whose premises may have changed.
var errRepairOvertaken = errors.New("a snapshot or a change of all databases has interrupted the repair")

// repair executes the entries that the file of one database lacks, while the Set applies those of the others.
type repair struct {
	set    *Set
	engine *Engine
	log    Log
	// barriers is applier.barriers at the beginning, and began is the position then.
	barriers uint64
	began    files.Position
	// isAlone reports that no other replica can have another result for an entry.
	isAlone bool
	// isChecked reports that the file has just come from a peer, which has checked it. The log would have to outlast
	// another check, and the comparison that follows each copy reads it from this disk.
	isChecked bool
	// next is the next entry of the log. clock counts the age from the first one, and offset makes that the age of the
	// cluster.
	next   raft.Index
	clock  system.Times
	offset int64
}

// Repair ends the outage of a database if its file is intact, and the log has all entries that the file lacks. It opens
// the file anew, which may have been replaced. isAlone reports whether this node is the only voter. If this node alone
// cannot repair the database, Damaged is true for the error.
func (s *Set) Repair(ctx context.Context, id model.DatabaseID, isAlone bool) error {
	e, err := s.Load(id)
	if err != nil || s.Outage(id) == nil {
		return err
	}
	r := repair{set: s, engine: e, isAlone: isAlone, isChecked: e.isFreshCopy.Swap(false)}
	err = r.begin(ctx, func() error { return s.reload(e) })
	if err == nil {
		err = r.run(ctx, func() { s.outages.end(id) })
	}
	if _, inDoubt := errors.AsType[*DoubtError](err); err == nil || model.Damaged(err) && !inDoubt {
		e.needsCopy.Store(err != nil)
	}
	return err
}

// errDefaultBehind is the reason of the quarantine of a node whose file of default lacks entries.
var errDefaultBehind = errors.New("the file of the database default lacks entries")

// checkDefault quarantines the node unless the file of default is where the position has it.
func (s *Set) checkDefault() {
	file, g := s.root.State(), *s.root.generation.Load()
	complete, why := s.checkPlace(model.DefaultID, g, file)
	if at := file.Base.Applied.Index; why == nil && at < complete {
		why = fmt.Errorf("%w: %s ends at entry %d instead of %d; a start of the node repairs it if its log has them",
			errDefaultBehind, g.File(), at, complete)
	}
	if why != nil {
		s.root.Quarantine(model.Chain{}, why)
	}
}

// RepairDefault is Repair for default, which quarantines the node if its file lacks entries. It must precede all other
// uses of the Set.
func (s *Set) RepairDefault(ctx context.Context) error {
	if !errors.Is(s.Quarantined(), errDefaultBehind) {
		return nil
	}
	r := repair{set: s, engine: s.root}
	if err := r.begin(ctx, func() error { return nil }); err != nil {
		return err
	}
	return r.run(ctx, func() {
		s.root.resume()
		s.usePosition(s.position)
	})
}

// begin calls prepare between two entries.
func (r *repair) begin(ctx context.Context, prepare func() error) error {
	s := r.set
	if err := s.halt(ctx); err != nil {
		return err
	}
	defer s.applying.release()
	r.barriers, r.began = s.applier.barriers, s.now()
	if err := r.check(); err != nil {
		return err
	}
	return prepare()
}

// check returns an error unless the repair may continue. The caller must hold Set.applying.
func (r *repair) check() error {
	s, e := r.set, r.engine
	switch {
	case e.closed.Load():
		return model.ErrClosed
	case s.applier.barriers != r.barriers, e != s.root && s.Outage(e.id) == nil:
		return errRepairOvertaken
	case e != s.root:
		return s.Quarantined()
	}
	return nil
}

// reload closes all connections of a named database, and continues with the file that is on the disk now.
func (s *Set) reload(e *Engine) error {
	if err := s.open.disconnect(e, errRepairing); err != nil {
		return err
	}
	g, err := s.files().Find(e.id)
	if err != nil {
		return err
	}
	if e.condemned.Load() == e.generation.Load() { // the disk may have refused the mark
		return model.Damagef("%s has diverged", g.File())
	}
	file, err := e.stateOf(g)
	if err != nil {
		return g.AsDamage(err)
	}
	if _, err := s.checkPlace(e.id, g, file); err != nil {
		return err
	}
	h := e.txns.Lock(txn.End)
	defer h.Unlock()
	e.switchTo(h, g, file)
	return nil
}

// run completes the file, and calls finish before any further entry is applied.
func (r *repair) run(ctx context.Context, finish func()) error {
	s, e := r.set, r.engine
	if !r.isChecked {
		if err := e.checkFile(ctx); err != nil {
			return err
		}
	}
	r.next = s.copyPosition().NextAfter(e.id, e.Applied())
	from := r.next
	for entries := []model.Entry(nil); ; {
		if err := s.applying.acquireWithin(ctx); err != nil {
			return err
		}
		rest, complete, err := r.step(entries)
		isDone := err == nil && e.Applied() >= complete
		if isDone {
			s.revise(e.id, func(p *files.SetPosition) { p.SetChain(e.id, e.Chain()) })
			finish()
		}
		s.applying.release()
		if isDone {
			e.log.Info("the database was repaired",
				"name", s.catalog.Load().ByID[e.id].Name, "from", from, "index", complete)
			_, _, err = s.sync()
		}
		entries = rest
		if err == nil && !isDone && len(entries) == 0 {
			entries, err = r.read(ctx, complete)
		}
		if err != nil || isDone {
			return err
		}
	}
}

// step executes some of the entries, and returns the others and the entry that the file must have. The caller must hold
// Set.applying.
func (r *repair) step(entries []model.Entry) (rest []model.Entry, complete raft.Index, err error) {
	s, e := r.set, r.engine
	if err := r.check(); err != nil {
		return nil, 0, err
	}
	stored := s.position.Chains[e.id]
	if len(entries) > 0 {
		batch := entries
		// The file must stop at the stored chain.
		for batch[len(batch)-1].ID.Index > stored.Index && batch[0].ID.Index <= stored.Index {
			batch = batch[:len(batch)-1]
		}
		e.isRepairing.Store(true)
		err = e.applyOwn(e.Applied(), batch, func(results []raft.Result, _ []model.Chain) {
			entries = entries[len(results):]
		})
		e.isRepairing.Store(false)
	}
	switch doubt, is := errors.AsType[*DoubtError](err); {
	case !is:
	case doubt.Case == nil && (r.isAlone || doubt.Index <= stored.Index):
		s.Confirm(doubt) // the stored chain shows whether the error was the result of its entry
		err = nil
	case doubt.Index <= stored.Index:
		err = model.Damagef("this node cannot execute entry %d again: %v", doubt.Index, doubt.Err)
	}
	if at := e.Chain(); err == nil && files.Contradicts(at, stored) {
		err = files.ForeignError(*e.generation.Load(), at.Index)
	}
	return entries, s.position.NewestOf(e.id), err
}

// read returns the entries of the database in the next part of the log, which ends at an entry or earlier.
func (r *repair) read(ctx context.Context, last raft.Index) (own []model.Entry, _ error) {
	if r.log == nil {
		if err := r.survey(ctx); err != nil {
			return nil, err
		}
	}
	if r.next > last {
		return nil, files.ForeignError(*r.engine.generation.Load(), r.engine.Applied())
	}
	entries, err := r.entries(ctx, r.next, last)
	for _, entry := range entries {
		r.next++
		if entry.Command != nil {
			r.clock.Pass(entry.Command.Time)
			entry.Age = r.clock.Age + r.offset
		}
		if entry.Database() == r.engine.id {
			own = append(own, entry)
		}
	}
	return own, err
}

// survey reads the log up to the position. It finds the age of the cluster at the end of the file, and returns an error
// if an entry cannot be executed as it was at its time.
func (r *repair) survey(ctx context.Context) error {
	log := r.set.log.Load()
	if log == nil {
		return errors.New("the log is not available")
	}
	r.log = *log
	id, end := r.engine.id, r.began.Base.Applied
	if err := r.noteVerdicts(ctx); err != nil {
		return err
	}
	var clock system.Times
	for next, hasOwn := r.next, false; next <= end.Index; {
		entries, err := r.entries(ctx, next, end.Index)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			next++
			if entry.Command != nil {
				clock.Pass(entry.Command.Time)
			}
			hasOwn = hasOwn || entry.Database() == id
			switch {
			case entry.ID.Index == end.Index && entry.ID != end:
				return fmt.Errorf("the log has entry %v instead of %v", entry.ID, end)
			case id != model.DefaultID && (entry.Resets(id) || hasOwn && entry.ChangesInheritedOf(id)):
				return model.Damagef("entry %d has changed the settings or the database since the entries "+
					"that the file lacks", entry.ID.Index)
			}
		}
	}
	r.offset = r.began.Age - clock.Age
	return nil
}

// noteVerdicts reads the verdicts up to the position. The Set has the later ones.
func (r *repair) noteVerdicts(ctx context.Context) error {
	for next, last := r.next, r.began.Base.Applied.Index; next <= last; {
		entries, err := r.stored(ctx, next, last)
		if err != nil {
			return err
		}
		r.set.Verdicts().Committed(entries)
		next += raft.Index(len(entries))
	}
	return nil
}

// entries is stored, but returns the entries as they are executed.
func (r *repair) entries(ctx context.Context, first, last raft.Index) ([]model.Entry, error) {
	entries, err := r.stored(ctx, first, last)
	if err == nil {
		entries, err = r.set.Verdicts().Replace(entries)
	}
	if err != nil {
		return nil, err
	}
	return new(model.Decoder).Decode(entries)
}

// stored returns the entry first of the log, and some that follow it up to last.
func (r *repair) stored(ctx context.Context, first, last raft.Index) ([]raft.Entry, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	entries, err := r.log.Entries(first, last, repairChunk)
	if err != nil {
		return nil, model.Damagef("the file lacks entry %d, which cannot be read from the log: %v", first, err)
	}
	return entries, nil
}
