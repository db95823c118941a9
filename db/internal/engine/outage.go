package engine

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A named database whose file is damaged, missing or wrong has an outage on this node. Its engine refuses all use, and
// the Set skips its entries, so that the other databases continue. Set.Repair, a copy from another node, a snapshot, a
// reset or a drop ends the outage. Default has none: it describes the cluster, so its damage stops the node.

// OutageError is the error of all uses of a database with an outage, and the result of its entries. It matches
// ErrQuarantined.
type OutageError struct {
	Database model.Database
	// Cause is what is wrong with the file. It is no part of the text, because it contains paths of the node.
	Cause error
	// Lost reports that no voter has an intact copy, see Set.SetLost.
	Lost bool

	// tried is closed when the first attempt to repair the database has ended.
	tried chan struct{}
}

// Tried returns a channel that is closed when the outage has ended, or when SetLost was called for it.
func (e *OutageError) Tried() <-chan struct{} { return e.tried }

// WasTried reports whether Tried is closed.
func (e *OutageError) WasTried() bool { return model.IsDone(e.tried) }

// endAttempt closes Tried. The caller must hold outageTable.mu.
func (e *OutageError) endAttempt() {
	if !e.WasTried() {
		close(e.tried)
	}
}

func (e *OutageError) Error() string {
	if entry := e.Entry(); entry != 0 && !e.Lost {
		return fmt.Sprintf("the database %q waits on this node, which cannot execute entry %d: "+
			"if that lasts, `rsqld status` names the remedy", e.Database.Name, entry)
	}
	if !e.Lost {
		return fmt.Sprintf("the database %q is damaged on this node, "+
			"which tries to repair it from its log or from another node", e.Database.Name)
	}
	return fmt.Sprintf("the database %q is damaged, and no node has an intact copy: "+
		"replace it with `rsqld restore --database %[2]s` or `rsqld archive restore --database %[2]s`, "+
		"which keep its users, or drop it", e.Database.Name, e.Database.Name)
}

// Is implements the interface of errors.Is.
func (e *OutageError) Is(target error) bool { return target == ErrQuarantined }

// outageTable contains the outages of a node. Readers take no lock.
type outageTable struct {
	mu sync.Mutex // serializes changes
	// all is replaced and never modified.
	all atomic.Pointer[map[model.DatabaseID]*OutageError]
	// begun holds a signal when an outage has begun.
	begun chan struct{}
}

func (o *outageTable) of(id model.DatabaseID) *OutageError {
	if all := o.all.Load(); all != nil {
		return (*all)[id]
	}
	return nil
}

// change calls f with a copy of all outages, which then replaces them.
func (o *outageTable) change(f func(map[model.DatabaseID]*OutageError)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := make(map[model.DatabaseID]*OutageError)
	before := cmp.Or(o.all.Load(), new(map[model.DatabaseID]*OutageError))
	maps.Copy(all, *before)
	f(all)
	o.all.Store(&all)
	for id, outage := range *before {
		if all[id] != outage {
			outage.endAttempt()
		}
	}
	for id, outage := range all {
		if (*before)[id] != outage && !outage.WasTried() {
			model.Notify(o.begun)
		}
	}
}

func (o *outageTable) end(id model.DatabaseID) {
	o.change(func(all map[model.DatabaseID]*OutageError) { delete(all, id) })
}

// Outage returns the outage of a database, or nil. A file is checked when it is opened, so one that was not used may
// have none yet.
func (s *Set) Outage(id model.DatabaseID) *OutageError { return s.outages.of(id) }

// OutageBegun returns a channel that holds a signal when an outage has begun or is retried. It is for one receiver.
func (s *Set) OutageBegun() <-chan struct{} { return s.outages.begun }

// beginOutage stops the use of a named database, and returns its outage.
func (s *Set) beginOutage(id model.DatabaseID, cause error) (o *OutageError) {
	s.outages.change(func(all map[model.DatabaseID]*OutageError) {
		o = all[id]
		if o == nil {
			o = s.newOutage(id, cause)
			all[id] = o
		}
	})
	return o
}

func (s *Set) newOutage(id model.DatabaseID, cause error) *OutageError {
	d := s.catalog.Load().ByID[id]
	d.ID = id
	o := &OutageError{Database: d, Cause: cause, tried: make(chan struct{})}
	switch {
	case o.Entry() != 0:
		s.root.log.Error("a database waits at an entry: this node continues with the others",
			"database", d.Name, "index", o.Entry(), "err", cause)
	case s.Quarantined() == nil:
		s.root.log.Error("a database is damaged: this node continues with the others", "database", d.Name, "err", cause)
	}
	return o
}

// SetLost ends the attempt to repair a database that has begun with an outage. lost reports that neither the log nor
// any voter can help.
func (s *Set) SetLost(o *OutageError, lost bool) {
	s.outages.change(func(all map[model.DatabaseID]*OutageError) {
		if id := o.Database.ID; all[id] == o {
			all[id] = &OutageError{o.Database, o.Cause, lost, o.tried}
		}
	})
}

// Retry forgets the result of the attempts to repair a database, and returns its outage, or nil.
func (s *Set) Retry(id model.DatabaseID) (o *OutageError) {
	s.outages.change(func(all map[model.DatabaseID]*OutageError) {
		if old := all[id]; old != nil {
			o = &OutageError{Database: old.Database, Cause: old.Cause, tried: make(chan struct{})}
			all[id] = o
		}
	})
	return o
}

// DamageOf returns the cause of the outage of a database, or else the damage that a read has found in it, or nil.
func (s *Set) DamageOf(id model.DatabaseID) error {
	if o := s.Outage(id); o != nil {
		return o.Cause
	}
	if e := s.engine(id); e != nil {
		return e.Damage()
	}
	return nil
}

// DamagedDatabases returns the named databases for which DamageOf returns an error, in the order of their names.
func (s *Set) DamagedDatabases() (damaged []model.Database) {
	for _, d := range s.catalog.Load().All[1:] {
		if s.DamageOf(d.ID) != nil {
			damaged = append(damaged, d)
		}
	}
	return damaged
}

// Damage returns an error if any database is known to be damaged or missing, see Engine.Damage.
func (s *Set) Damage() error {
	if err := s.root.Damage(); err != nil {
		return err
	}
	for _, d := range s.catalog.Load().All[1:] {
		if err := s.DamageOf(d.ID); err != nil {
			return fmt.Errorf("database %q: %w", d.Name, err)
		}
	}
	return nil
}
