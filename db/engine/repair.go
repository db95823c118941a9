package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/raft"
)

// repairChunk is the number of bytes of the log that a repair reads at once.
const repairChunk = 1 << 20

// errRepairing ends the uses of a database that began before its outage.
const errRepairing interruption = "the database is being repaired"

// errRepairOvertaken ends a repair whose premises may have changed.
var errRepairOvertaken = errors.New("a snapshot or a change of all databases has interrupted the repair")

// repair executes the entries that the file of one database lacks, while the Set applies those of the others.
type repair struct {
	set    *Set
	engine *Engine
	log    Log
	// barriers is applier.barriers at the beginning, and began is the position then.
	barriers uint64
	began    position
	// isAlone reports that no other replica can have another result for an entry.
	isAlone bool
	// next is the next entry of the log. clock counts the age from the first one, and offset makes that the age of the cluster.
	next   raft.Index
	clock  times
	offset int64
}

// Repair ends the outage of a database if its file is intact, and the log has all entries that the file lacks. It opens the file
// anew, which may have been replaced. isAlone reports whether this node is the only voter. If this node alone cannot repair the
// database, Damaged is true for the error.
func (s *Set) Repair(ctx context.Context, id DatabaseID, isAlone bool) error {
	e, err := s.Load(id)
	if err != nil || s.Outage(id) == nil {
		return err
	}
	r := repair{set: s, engine: e, isAlone: isAlone}
	if err := r.begin(ctx, e.reload); err != nil {
		return err
	}
	return r.run(ctx, func() { s.outages.end(id) })
}

// errDefaultBehind is the reason of the quarantine of a node whose file of default lacks entries.
var errDefaultBehind = errors.New("the file of the database default lacks entries")

// checkDefault quarantines the node unless the file of default is where the ledger has it.
func (s *Set) checkDefault() {
	file, g := s.root.committed.Load(), *s.root.generation.Load()
	complete, why := s.checkPlace(DefaultID, g, file)
	if at := file.base.Applied.Index; why == nil && at < complete {
		why = fmt.Errorf("%w: %s ends at entry %d instead of %d; a start of the node repairs it if its log has them", errDefaultBehind, g.file(), at, complete)
	}
	if why != nil {
		s.root.Quarantine(Chain{}, why)
	}
}

// RepairDefault is Repair for default, which quarantines the node if its file lacks entries. It must precede all other uses of the Set.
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
		s.useLedger(s.ledger)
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
		return ErrClosed
	case s.applier.barriers != r.barriers, e != s.root && s.Outage(e.id) == nil:
		return errRepairOvertaken
	case e != s.root:
		return s.Quarantined()
	}
	return nil
}

// reload closes all connections of a named database, and continues with the file that is on the disk now.
func (e *Engine) reload() error {
	if err := e.disconnect(errRepairing); err != nil {
		return err
	}
	g, err := e.set.files().find(e.id)
	if err != nil {
		return err
	}
	file, err := e.stateOf(g)
	if err != nil {
		return g.asDamage(err)
	}
	if _, err := e.set.checkPlace(e.id, g, file); err != nil {
		return err
	}
	e.evict()
	defer e.applying.Unlock()
	e.switchTo(g, file)
	return nil
}

// run completes the file, and calls finish before any further entry is applied.
func (r *repair) run(ctx context.Context, finish func()) error {
	s, e := r.set, r.engine
	if err := e.checkFile(ctx); err != nil {
		return err
	}
	r.next = e.Applied() + 1
	from := r.next
	for entries := []decodedEntry(nil); ; {
		if err := s.applying.acquireWithin(ctx); err != nil {
			return err
		}
		rest, complete, err := r.step(entries)
		isDone := err == nil && e.Applied() >= complete
		if isDone {
			r.adopt()
			finish()
		}
		if s.applying.release(); isDone {
			e.log.Info("the database was repaired", "name", s.catalog.Load().byID[e.id].Name, "from", from, "index", complete)
			_, err = s.sync()
		}
		if entries = rest; err == nil && !isDone && len(entries) == 0 {
			entries, err = r.read(ctx, complete)
		}
		if err != nil || isDone {
			return err
		}
	}
}

// step executes some of the entries, and returns the others and the entry that the file must have. The caller must hold Set.applying.
func (r *repair) step(entries []decodedEntry) (rest []decodedEntry, complete raft.Index, err error) {
	s, e := r.set, r.engine
	if err := r.check(); err != nil {
		return nil, 0, err
	}
	mark := s.ledger.marks[e.id]
	if len(entries) > 0 {
		batch := entries
		for batch[len(batch)-1].ID.Index > mark.Index && batch[0].ID.Index <= mark.Index { // the file must stop at the mark
			batch = batch[:len(batch)-1]
		}
		e.isRepairing.Store(true)
		err = e.applyOwn(e.Applied(), batch, func(results []raft.Result, _ []Chain) { entries = entries[len(results):] })
		e.isRepairing.Store(false)
	}
	// Up to the mark, the chain shows whether an error was the result of its entry.
	if doubt, is := errors.AsType[*DoubtError](err); is && (r.isAlone || doubt.Index <= mark.Index) {
		s.Confirm(doubt)
		err = nil
	}
	if at := e.Chain(); err == nil && at.Index == mark.Index && at != mark {
		err = foreignError(*e.generation.Load(), at.Index)
	}
	return entries, s.ledger.newestOf(e.id), err
}

// adopt gives the ledger the mark of the complete file. The caller must hold Set.applying.
func (r *repair) adopt() {
	s := r.set
	s.syncing.acquire()
	defer s.syncing.release()
	s.durable = raft.Base{} // the next sync includes the file
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.setMark(r.engine.id, r.engine.Chain())
	s.ledger.updateChain()
	s.publish()
}

// read returns the entries of the database in the next part of the log, which ends at an entry or earlier.
func (r *repair) read(ctx context.Context, last raft.Index) (own []decodedEntry, _ error) {
	if r.log == nil {
		if err := r.survey(ctx); err != nil {
			return nil, err
		}
	}
	if r.next > last {
		return nil, foreignError(*r.engine.generation.Load(), r.engine.Applied())
	}
	entries, err := r.entries(ctx, r.next, last)
	for _, entry := range entries {
		if r.next++; entry.command != nil {
			r.clock.pass(entry.command.Time)
			entry.age = r.clock.age + r.offset
		}
		if entry.database() == r.engine.id {
			own = append(own, entry)
		}
	}
	return own, err
}

// survey reads the log up to the position. It finds the age of the cluster at the end of the file, and returns an error if
// an entry cannot be executed as it was at its time.
func (r *repair) survey(ctx context.Context) error {
	log := r.set.log.Load()
	if log == nil {
		return errors.New("the log is not available")
	}
	r.log = *log
	id, end := r.engine.id, r.began.base.Applied
	var clock times
	for next, hasOwn := r.next, false; next <= end.Index; {
		entries, err := r.entries(ctx, next, end.Index)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if next++; entry.command != nil {
				clock.pass(entry.command.Time)
			}
			switch hasOwn = hasOwn || entry.database() == id; {
			case entry.ID.Index == end.Index && entry.ID != end:
				return fmt.Errorf("the log has entry %v instead of %v", entry.ID, end)
			case id != DefaultID && (entry.resets(id) || hasOwn && entry.changesHeritageOf(id)):
				return damagef("entry %d has changed the settings or the database since the entries that the file lacks", entry.ID.Index)
			}
		}
	}
	r.offset = r.began.age - clock.age
	return nil
}

// entries returns the entry first of the log, and some that follow it up to last.
func (r *repair) entries(ctx context.Context, first, last raft.Index) ([]decodedEntry, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	entries, err := r.log.Entries(first, last, repairChunk)
	if err != nil {
		return nil, damagef("the file lacks entry %d, which cannot be read from the log: %v", first, err)
	}
	return new(entryDecoder).decode(first-1, entries, nil)
}

// changesHeritageOf reports whether an entry may change how the entries of a named database are executed.
func (d *decodedEntry) changesHeritageOf(id DatabaseID) bool {
	switch body := d.command.GetBody().(type) {
	case *commandpb.Command_ChangeSettings, *commandpb.Command_SetTime, *commandpb.Command_SetExecution:
		return true
	case *commandpb.Command_LimitDatabase:
		return DatabaseID(body.LimitDatabase.Id) == id
	}
	return false
}
