package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/raft"
)

// A transaction does not wait until the entries before it are replicated. It runs on the speculative state: an open SQLite
// transaction on the writer that contains the pending entries, and the statements of one transaction in a savepoint. This SQLite
// transaction is never committed, so nothing speculative reaches the file, the readers or the change feed. Apply rolls it back.
// The next statement builds it again from the entries that are still pending and the earlier statements of its transaction.

const (
	// maxSpeculated and maxSpeculatedBytes bound the pending entries on which a transaction runs. Beyond them it waits, so that
	// the log has room for its entry.
	maxSpeculated      = 1024
	maxSpeculatedBytes = 16 << 20
	// statementPatience is the time for which Apply waits for a statement. Then it interrupts the statement, which runs again
	// after all pending entries.
	statementPatience = 5 * time.Millisecond
)

// errPreempted interrupts a statement that will run again.
var errPreempted = errors.New("entries of the log are waiting")

// speculation describes the speculative state. It is guarded by Engine.applying.
type speculation struct {
	// isOpen reports whether the SQLite transaction has begun. committed is the state before it.
	isOpen    bool
	committed state
	// entries are the pending entries that were executed, and bytes is their size.
	entries []*Pending
	bytes   int
	// resident is the transaction whose statements follow the entries, or nil. running is the one whose call holds
	// Engine.applying, or nil. Both may be read without the lock.
	resident, running atomic.Pointer[Transaction]
	// lockedTime is the time of the newest statement of a transaction that kept the lock. Concurrent transactions that were open
	// meanwhile follow it, also if it has no entry. Later ones do not, because an administrator may have set the time back.
	lockedTime int64
}

// speculate executes the pending entries that the speculative state lacks. Afterwards t or no transaction is resident. If t must
// wait for an entry first, speculate returns it. An error is one of the environment.
func (e *Engine) speculate(ctx context.Context, t *Transaction) (awaited *Pending, err error) {
	s := &e.speculation
	further, ok := e.pending.after(s.entries)
	if ok && len(further) == 0 && s.resident.Load() == t {
		return nil, nil
	}
	if !ok || !e.vacate() {
		e.dropSpeculation()
		further, _ = e.pending.after(nil)
	}
	if awaited = s.obstacle(t, further); awaited != nil {
		return awaited, nil
	}
	if err := e.openSpeculation(); err != nil {
		return nil, err
	}
	for _, p := range further {
		if ctx.Err() != nil {
			return last(further), nil
		}
		if !e.executePending(p) {
			return p, nil
		}
	}
	return nil, nil
}

// obstacle returns the last of the further entries that t must await, or nil if it can run after all of them.
func (s *speculation) obstacle(t *Transaction, further []*Pending) *Pending {
	bytes := s.bytes
	for _, p := range slices.Backward(further) {
		if p.barrier {
			return p
		}
		bytes += len(p.data)
	}
	// Each batch would make a large transaction begin again.
	if t.isLarge || len(s.entries)+len(further) > maxSpeculated || bytes > maxSpeculatedBytes {
		return last(further)
	}
	return nil
}

// openSpeculation begins the SQLite transaction unless it is open.
func (e *Engine) openSpeculation() error {
	if e.speculation.isOpen {
		return nil
	}
	if err := errors.Join(e.Quarantined(), e.reopen()); err != nil {
		return err
	}
	e.touch()
	e.checkpointer.beforeBatch(e.writer)
	if err := e.writer.begin(); err != nil {
		e.abandon()
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	e.speculation.isOpen, e.speculation.committed = true, e.writer.state
	return nil
}

// executePending adds an entry to the speculative state, exactly as Apply will execute it. If the entry would end a batch, or
// changes the schema, it becomes a barrier: executePending drops the state and returns false.
func (e *Engine) executePending(p *Pending) bool {
	s, w := &e.speculation, e.writer
	p.barrier = true // also after a panic
	err := w.speculateOn(p)
	if err != nil {
		e.log.Warn("executing an entry before it is committed", "err", err) // Apply reports an error that persists
		e.abandon()
		return false
	}
	if w.conn.Autocommit() || w.schemaChanged || w.conn.HasTemporary() {
		e.dropSpeculation()
		return false
	}
	p.barrier = false
	s.entries, s.bytes = append(s.entries, p), s.bytes+len(p.data)
	return true
}

// speculateOn executes an entry. Its index is not known if there are several databases, but no result depends on it. speculateOn
// does not record changed rows.
func (w *writer) speculateOn(p *Pending) (err error) {
	if p.command == nil {
		if p.command, err = command.Decode(p.data); err != nil {
			return err
		}
	}
	w.changes.muted = true
	defer func() { w.changes.muted = false }()
	id := w.state.base.Applied
	id.Index++
	entry := decodedEntry{Entry: raft.Entry{ID: id, Kind: raft.EntryCommand}, command: p.command, age: w.member.nodeAge(p.command.Time)}
	r, err := w.command(entry)
	if err != nil || w.conn.Autocommit() {
		return err
	}
	return w.advance(entry, r)
}

// vacate undoes the statements of the resident transaction. If it returns false, the caller must drop the speculative state,
// because a savepoint cannot undo them.
func (e *Engine) vacate() bool {
	if e.speculation.resident.Swap(nil) == nil {
		return true
	}
	w := e.writer
	if w.conn.Autocommit() || w.left.schema || w.conn.HasTemporary() {
		return false
	}
	err := once(w.own.undo)
	if err == nil {
		err = once(w.own.release)
	}
	if err == nil {
		err = w.restoreConnection(false)
	}
	if err != nil {
		e.log.Warn("rolling back a transaction", "err", err)
		e.abandon()
	}
	return err == nil
}

// remove undoes the statements of a transaction that has ended. Without pending entries no SQLite transaction remains open.
func (e *Engine) remove(t *Transaction) {
	if s := &e.speculation; s.resident.Load() == t && (len(s.entries) == 0 || !e.vacate()) {
		e.dropSpeculation()
	}
}

// dropSpeculation rolls the speculative state back. It ends no transaction.
func (e *Engine) dropSpeculation() {
	s, w := &e.speculation, e.writer
	if !s.isOpen {
		return
	}
	s.reset()
	var err error
	if !w.conn.Autocommit() {
		err = execInternal(w.conn, "ROLLBACK")
	}
	w.restoreState(&s.committed)
	if err == nil {
		err = w.restoreConnection(w.schemaChanged)
	}
	if refused := w.conn.TakeRefusal(); err == nil {
		err = refused
	}
	if err != nil {
		e.log.Warn("rolling back a transaction", "err", err)
		e.abandon()
	}
}

// reset records that the SQLite transaction has ended.
func (s *speculation) reset() {
	clear(s.entries)
	s.isOpen, s.entries, s.bytes = false, s.entries[:0], 0
	s.resident.Store(nil)
}

// preempt locks e.applying and drops the speculative state, so that entries can be applied. The transaction that keeps the lock
// continues if the entries may be pending ones. Its next statement finds out whether they were.
func (e *Engine) preempt() {
	if e.LastPending() == nil {
		e.evict()
		return
	}
	e.seize()
}

// evict is seize, and ends the transaction that keeps the lock.
func (e *Engine) evict() {
	overtake := func() {
		if t := e.transaction.Load(); t != nil {
			t.markEnded(ErrOvertaken)
		}
	}
	overtake() // its statement may hold e.applying
	e.seize()
	overtake()
}

// seize locks e.applying and drops the speculative state. It interrupts statements that make it wait for statementPatience.
func (e *Engine) seize() {
	if !e.applying.TryLock() {
		locked := make(chan struct{})
		go e.interruptStatements(locked)
		e.applying.Lock()
		close(locked)
	}
	e.dropSpeculation()
}

// interruptStatements interrupts the running statement at intervals of statementPatience, until stop is closed.
func (e *Engine) interruptStatements(stop <-chan struct{}) {
	ticker := time.NewTicker(statementPatience)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if t := e.speculation.running.Load(); t != nil {
				t.interruptStatement(errPreempted)
			}
		case <-stop:
			return
		}
	}
}

// settle locks e.applying and drops the speculative state. It waits for the end of a large transaction instead of making it
// begin again.
func (e *Engine) settle() {
	for {
		e.applying.Lock()
		t := e.dropUnlessLarge()
		if t == nil {
			return
		}
		e.applying.Unlock()
		<-t.Done()
	}
}

// dropUnlessLarge drops the speculative state, unless it contains a large open transaction, which it returns.
func (e *Engine) dropUnlessLarge() *Transaction {
	if t := e.speculation.resident.Load(); t != nil && t.isLarge && t.Err() == nil {
		return t
	}
	e.dropSpeculation()
	return nil
}
