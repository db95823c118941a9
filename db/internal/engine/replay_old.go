package engine

import (
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// Before model.LoggedVerdicts, an error of a statement with one of a few codes (model.Doubtful) is the result of its
// entry if the file is intact and a majority of the voters has it too. The log has no trace of that decision, so those
// execution versions keep the rule.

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

// confirm makes a noted error the result of its entry.
func (ds *doubts) confirm(index raft.Index, extended int) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.find(index); d != nil && d.extended == extended {
		d.confirmed = true
	}
}

// at returns the code of the error that an entry has or had, or 0.
func (ds *doubts) at(index raft.Index, isApplied bool) (extended int) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.find(index); d != nil && (d.confirmed || !isApplied) {
		return d.extended
	}
	return 0
}

// resolveDoubt returns nil if the doubtful error of an entry is its result. The entry has rolled the batch back.
func (e *Engine) resolveDoubt(r *model.Result) error {
	if e.config.ConfirmErrors && model.LoggedVerdicts.In(e.Execution()) {
		return statementError{r.Err}
	}
	if err := e.checkAfter(r.Err); err != nil {
		return err
	}
	if e.config.ConfirmErrors && !e.doubts.note(r.Index, r.Extended) {
		return &DoubtError{Index: r.Index, Extended: r.Extended, Err: r.Err, database: e.id}
	}
	return nil
}
