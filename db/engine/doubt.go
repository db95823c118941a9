package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/raft"
)

// Some errors of SQL do not tell their cause. A statement that finds an index in disagreement with its table fails on
// one node if that node's file is damaged, and on all nodes if earlier statements have caused the disagreement. Taken
// for an error of the node, the second case would stop the cluster. Taken for the result, the first would give a wrong
// answer. So such an error becomes the result only if the file is intact, and the other nodes have the same error.

// DoubtError is the error of Apply for an entry whose SQL has failed on an intact file, in a way that other nodes may
// or may not share. See Config.ConfirmErrors.
type DoubtError struct {
	Index raft.Index
	// Extended is the extended code of Err.
	Extended int
	Err      error

	database DatabaseID
}

func (e *DoubtError) Error() string {
	return fmt.Sprintf("%v; it is not known yet whether a majority of the voters has this error too", e.Err)
}

func (e *DoubtError) Unwrap() error { return e.Err }

// maxDoubts is the number of the newest doubts that a node remembers for peers that lag.
const maxDoubts = 1024

// doubts contains the doubtful errors of a node since its start.
type doubts struct {
	mu   sync.Mutex
	list []doubt
}

type doubt struct {
	index     raft.Index
	extended  int
	confirmed bool
}

// find returns the doubt about an entry, or nil. The caller holds mu.
func (ds *doubts) find(index raft.Index) *doubt {
	if i := slices.IndexFunc(ds.list, func(d doubt) bool { return d.index == index }); i >= 0 {
		return &ds.list[i]
	}
	return nil
}

// note records an error, and reports whether it was confirmed before.
func (ds *doubts) note(index raft.Index, extended int) (confirmed bool) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.find(index); d != nil {
		d.extended, d.confirmed = extended, d.confirmed && d.extended == extended
		return d.confirmed
	}
	ds.list = append(ds.list[max(0, len(ds.list)+1-maxDoubts):], doubt{index: index, extended: extended})
	return false
}

// forgetOpen removes the doubts that were not confirmed, because a snapshot has replaced the file that had them.
func (ds *doubts) forgetOpen() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.list = slices.DeleteFunc(ds.list, func(d doubt) bool { return !d.confirmed })
}

// Confirm makes an error the result of its entry at the next call of Apply.
func (s *Set) Confirm(e *DoubtError) {
	ds := &s.root.doubts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.find(e.Index); d != nil && d.extended == e.Extended {
		d.confirmed = true
	}
}

// DoubtAt returns the extended code of the doubtful error that this node has or had at an entry. It is 0 if the node
// has applied the entry and remembers no such error. known is false if the node has not tried the entry yet, or may
// have skipped it.
func (s *Set) DoubtAt(index raft.Index) (extended int, known bool) {
	ds, applied := &s.root.doubts, s.Applied() >= index && !s.mayHaveSkipped(index)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.find(index); d != nil && (d.confirmed || !applied) {
		return d.extended, true
	}
	return 0, applied
}

// mayHaveSkipped reports whether an applied entry may belong to a database with an outage.
func (s *Set) mayHaveSkipped(index raft.Index) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position != nil {
		for id, skipped := range s.position.Skipped {
			if s.position.Chains[id].Index < index && index <= skipped {
				return true
			}
		}
	}
	return false
}

// resolveDoubt returns nil if the doubtful error of an entry is its result. The entry has rolled the batch back.
func (e *Engine) resolveDoubt(r *Result) error {
	if err := e.checkStructure(e.lifetime.Load()); err != nil {
		return errors.Join(r.Err, err)
	}
	if e.config.ConfirmErrors && !e.doubts.note(r.Index, r.Extended) {
		return &DoubtError{Index: r.Index, Extended: r.Extended, Err: r.Err, database: e.id}
	}
	return nil
}
