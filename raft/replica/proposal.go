package replica

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/raft"
)

// Applied is the result of a proposal that was applied on this node.
type Applied struct {
	// ID is the id of the entry.
	ID raft.EntryID
	// Result is the result of the state machine, nil for a change of membership.
	Result raft.Result
}

// Proposal is a proposed entry: a command or a change of membership.
type Proposal struct {
	// Term is the only term in which the command may be proposed, or zero for any term.
	Term raft.Term
	// Data is the command, which must not be modified.
	Data []byte
	// Reserved allows the command to use the space in the log that remains when the disk has none for another segment.
	Reserved bool
	// Patient lets a queued command wait up to 24 ms for the next ones, so that they share their messages and syncs.
	Patient bool
	// Enough, unless it is 0, is the number of commands before a patient one at which none of them waits any longer.
	Enough int
	// Membership, if not nil, is the change of membership. Then the fields above are ignored.
	Membership *raft.Membership
	// Done is called once with the result, unless Abandon returned true. It must not block.
	Done func(Applied, error)

	// claim changes once, by the handler or by the owner.
	claim atomic.Uint32
}

const (
	unclaimed uint32 = iota
	taken
	abandoned
)

// Abandon withdraws a proposal. It returns true if the handler has not taken it: then nothing is proposed, and Done is
// not called. Otherwise Done was or will be called.
func (p *Proposal) Abandon() bool { return p.claim.CompareAndSwap(unclaimed, abandoned) }

func (p *Proposal) accept() bool { return p.claim.CompareAndSwap(unclaimed, taken) }

// reset prepares p for reuse after Done was called.
func (p *Proposal) reset() {
	p.Term, p.Data, p.Reserved, p.Patient, p.Enough, p.Membership = 0, nil, false, false, 0, nil
	p.claim.Store(unclaimed)
}

// Waiters holds the proposals that were appended to the log and are not applied on this node yet. The handler adds
// them, and the applier completes them concurrently.
//
// One index may have several waiters of different terms: a leader proposes at index 7, loses its leadership, wins it
// again with a log that ends at 6, and proposes at 7 again. Which entry is committed at 7 is known only when it is
// applied, so all waiters remain until then.
type Waiters struct {
	mu sync.Mutex
	// queue[head:] is sorted by index, then by term. Nearly all waiters are added at the end.
	queue []waiter
	head  int
	// closed is the error of waiters that are added after Close, or nil.
	closed error
	// settled is a buffer of the applier.
	settled []settlement
}

type waiter struct {
	id       raft.EntryID
	proposal *Proposal
}

// settlement is the result for a proposal, whose Done is called without the lock.
type settlement struct {
	proposal *Proposal
	outcome  Applied
	err      error
}

// add adds proposals that were appended to the log from first on.
func (w *Waiters) add(first raft.EntryID, proposals []*Proposal) {
	w.mu.Lock()
	closed := w.closed
	if closed == nil {
		for i, p := range proposals {
			w.insert(waiter{raft.EntryID{Term: first.Term, Index: first.Index + raft.Index(i)}, p})
		}
	}
	w.mu.Unlock()
	if closed != nil {
		for _, p := range proposals {
			p.Done(Applied{}, closed)
		}
	}
}

func (w *Waiters) insert(x waiter) {
	if w.head > len(w.queue)/2 && len(w.queue) == cap(w.queue) {
		n := copy(w.queue, w.queue[w.head:])
		clear(w.queue[n:])
		w.queue, w.head = w.queue[:n], 0
	}
	at := len(w.queue)
	if at > w.head && compareWaiters(x, w.queue[at-1]) < 0 {
		n, _ := slices.BinarySearchFunc(w.queue[w.head:], x, compareWaiters)
		at = w.head + n
	}
	w.queue = slices.Insert(w.queue, at, x)
}

func compareWaiters(a, b waiter) int {
	return cmp.Or(cmp.Compare(a.id.Index, b.id.Index), cmp.Compare(a.id.Term, b.id.Term))
}

// resolve completes the waiters of applied entries. A waiter whose id differs from that of the applied entry gets
// ErrDropped.
func (w *Waiters) resolve(entries []raft.Entry, results []raft.Result) {
	if len(entries) == 0 {
		return
	}
	first, last := entries[0].ID.Index, entries[len(entries)-1].ID.Index
	w.settle(last, func(x waiter) settlement {
		if x.id.Index < first {
			return unknown(x)
		}
		at := x.id.Index - first
		if entries[at].ID != x.id {
			return settlement{proposal: x.proposal, err: fmt.Errorf("%w (%v, by %v)", ErrDropped, x.id, entries[at].ID)}
		}
		return settlement{proposal: x.proposal, outcome: Applied{ID: x.id, Result: results[at]}}
	})
}

// skip completes the waiters up to through with ErrOutcomeUnknown. Their entries are applied, but a failed Apply or a
// snapshot lost the results.
func (w *Waiters) skip(through raft.Index) { w.settle(through, unknown) }

func unknown(x waiter) settlement {
	return settlement{proposal: x.proposal,
		err: fmt.Errorf("%w: the state machine lost the result of entry %v", ErrOutcomeUnknown, x.id)}
}

// settle removes the waiters up to through and completes them. It must not be called concurrently.
func (w *Waiters) settle(through raft.Index, outcome func(waiter) settlement) {
	w.mu.Lock()
	for w.head < len(w.queue) && w.queue[w.head].id.Index <= through {
		w.settled = append(w.settled, outcome(w.queue[w.head]))
		w.queue[w.head] = waiter{}
		w.head++
	}
	if w.head == len(w.queue) {
		w.queue, w.head = w.queue[:0], 0
	}
	w.mu.Unlock()
	for _, s := range w.settled {
		s.proposal.Done(s.outcome, s.err)
	}
	clear(w.settled)
	w.settled = w.settled[:0]
}

// Close completes all current and later waiters with ErrOutcomeUnknown and why.
func (w *Waiters) Close(why error) {
	w.mu.Lock()
	if w.closed == nil {
		w.closed = fmt.Errorf("%w: %w", ErrOutcomeUnknown, why)
	}
	rest := slices.Clone(w.queue[w.head:])
	w.queue, w.head = nil, 0
	w.mu.Unlock()
	for _, x := range rest {
		x.proposal.Done(Applied{}, w.closed)
	}
}

// Cancel completes all current waiters with ErrOutcomeUnknown and why.
func (w *Waiters) Cancel(why error) {
	w.mu.Lock()
	rest := slices.Clone(w.queue[w.head:])
	clear(w.queue)
	w.queue, w.head = w.queue[:0], 0
	w.mu.Unlock()
	for _, x := range rest {
		x.proposal.Done(Applied{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, why))
	}
}

// Len returns the number of waiters.
func (w *Waiters) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue) - w.head
}
