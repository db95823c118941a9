package engine

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/raft"
)

// A named database that waits for a verdict has an outage, so that the others continue. It may have one on all nodes,
// and then only the log can repair it. So the log must keep the skipped entries, and their settings must not change.

// Postpone lets the node continue without the database of a doubt with a Case, until Repair finds a verdict. It returns
// false if that is default.
func (s *Set) Postpone(doubt *DoubtError) bool { return s.leave(doubt, doubt, false) }

// Refute begins an outage of the database in which an entry has an error that other replicas do not have. It returns
// false if that is default.
func (s *Set) Refute(doubt *DoubtError) bool {
	if doubt.Case == nil {
		return s.leave(doubt, doubt.Err, true)
	}
	return s.leave(doubt, doubt, true)
}

func (s *Set) leave(doubt *DoubtError, cause error, needsCopy bool) bool {
	if e := s.engine(doubt.database); e != nil && e != s.root && e.Applied() < doubt.Index {
		e.needsCopy.Store(needsCopy)
		s.beginOutage(e.id, cause)
	}
	return doubt.database != model.DefaultID
}

// awaitedEntry is the cause of the outage of a database that was waiting when the node stopped.
type awaitedEntry raft.Index

func (e awaitedEntry) Error() string { return fmt.Sprintf("entry %d has failed", raft.Index(e)) }

// Entry returns the entry whose failure has caused the outage, or 0 if the cause is damage.
func (e *OutageError) Entry() raft.Index {
	if doubt, is := errors.AsType[*DoubtError](e.Cause); is {
		return doubt.Index
	}
	entry, _ := errors.AsType[awaitedEntry](e.Cause)
	return raft.Index(entry)
}

// Waiting returns the first skipped entry of each database that waits for a verdict. The log must keep these entries
// and the later ones.
func (s *Set) Waiting() (from map[model.DatabaseID]raft.Index) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position == nil || len(s.position.Doubtful) == 0 || !s.root.config.ConfirmErrors {
		return nil
	}
	from = make(map[model.DatabaseID]raft.Index)
	for id, entry := range s.position.Doubtful {
		if e := s.engine(id); e == nil || !e.needsCopy.Load() {
			from[id] = entry
		}
	}
	return from
}

// CheckWaiting returns an error if a barrier would change how the skipped entries of a waiting database are executed.
func (s *Set) CheckWaiting(barrier model.Entry) error {
	for id, entry := range s.Waiting() {
		if barrier.ChangesInheritedOf(id) {
			return fmt.Errorf("%w on entry %d of the database %q, whose settings cannot change before it: "+
				"`rsqld status` names the remedy", verdict.ErrAwaited, entry, s.catalog.Load().ByID[id].Name)
		}
	}
	return nil
}

// Missed returns the databases that end before an index, and that this node cannot take past it with its own log.
func (s *Set) Missed(index raft.Index) (missed []model.DatabaseID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position == nil {
		return nil
	}
	for id, skipped := range s.position.Skipped {
		e := s.engine(id)
		if e != nil && e.needsCopy.Load() && max(e.Applied(), s.position.Chains[id].Index) < index && index <= skipped {
			missed = append(missed, id)
		}
	}
	return missed
}
