package store

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Owner is the session of a transaction.
type Owner interface {
	// ID returns the 16 bytes under which the session's writes are numbered. The caller does not change them.
	ID() []byte
	// Describe names the session for those who wait for its transaction.
	Describe() string
	// Migrates reports whether an administrator has changed the schema in the transaction, or checks the database in it. Any
	// goroutine may call it.
	Migrates() bool
	// IsConfined reports whether the limits of time bind the user also if no writer of its database waits. Any goroutine may call it.
	IsConfined() bool
	// Committed is called with each statement of a transaction that is committed at index.
	Committed(sql string, index raft.Index)
	// MayWrite returns an error if the user may not write, according to the applied entries.
	MayWrite() *fault.Error
}

// Tx is a read-write transaction on the leader. Without an owner it only holds the gate, for a purpose.
type Tx struct {
	store   *Store
	owner   Owner
	purpose string
	values  engine.SessionValues // before it
	term    raft.Term
	begun   time.Time
	// patient reports that its wait for the gate ends no transaction.
	patient bool
	// number counts the transactions of the node.
	number uint64
	// delayBefore is the result of Engine.Delay when the transaction got the gate.
	delayBefore atomic.Int64

	// Only the session's goroutine uses the following fields.

	// isLocked reports that the session has acquired the gate and not released it. supervise may have released it.
	isLocked bool
	// isCurrent reports that a quorum has confirmed the leader after the transaction began.
	isCurrent bool
	// hasChanged reports that a statement has changed rows, and hasDisclosed that the client has unconfirmed results.
	hasChanged, hasDisclosed bool

	mu sync.Mutex // guards the fields below
	// Body executes the statements. It is set once, after the transaction has acquired the gate. Code that runs after
	// the transaction has begun reads it without the lock.
	Body *engine.Transaction
	// quiet is the time since which no statement runs, or zero while one runs.
	quiet time.Time
	// committing reports that the commit releases the gate.
	committing bool
}

// idleSince returns the time since which the transaction is idle. The second result is false if a statement runs.
func (t *Tx) idleSince() (time.Time, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.quiet, !t.quiet.IsZero()
}

// Work marks the transaction as busy until done is called.
func (t *Tx) Work() (done func()) {
	t.Resume()
	return t.Rest
}

// Resume marks the transaction as busy after Rest.
func (t *Tx) Resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.quiet = time.Time{}
}

// Rest marks the transaction as idle from now on, for example while it waits until its client reads.
func (t *Tx) Rest() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.quiet = time.Now()
}

// Seen returns an index that includes all committed entries whose rows the transaction may have read. The replica publishes its
// applied index later than the database.
func (t *Tx) Seen() raft.Index { return max(t.store.replica.Applied(), t.store.engine.Applied()) }

// Enter acquires the write lock for a request, unless the transaction has it. After an error that permits to repeat the request, the
// transaction is still open.
func (t *Tx) Enter(ctx context.Context) *fault.Error {
	if t.isLocked {
		return nil
	}
	ctx, cancel := t.store.cluster.Bounded(ctx)
	defer cancel()
	failed := t.lock(ctx)
	if failed != nil && failed.Class != sqlpb.Class_CLASS_BUSY && failed.Class != sqlpb.Class_CLASS_CANCELLED {
		return t.end(failed)
	}
	return failed
}

// lock acquires the gate and aligns the log.
func (t *Tx) lock(ctx context.Context) *fault.Error {
	st, began := t.store, time.Now()
	failed := st.gate.acquire(ctx, t)
	st.measured.Waits.Since(began)
	if failed != nil {
		return failed
	}
	t.delayBefore.Store(int64(st.engine.Delay().Total))
	if st.IsDropped() { // the drop has ended the holder, and may not have ended ctx yet
		st.gate.release(t)
		return fault.FromEngine(engine.ErrNoDatabase)
	}
	confirmed, failed := st.align(ctx, t.term)
	if failed != nil {
		st.gate.release(t)
		return failed
	}
	t.isLocked, t.isCurrent = true, t.isCurrent || confirmed
	return nil
}

// Leave releases the write lock after a request, unless the transaction is open and keeps it.
func (t *Tx) Leave() {
	err := t.Body.Err()
	if !t.isLocked || err == nil && t.Body.KeepsLock() {
		return
	}
	if errors.Is(err, engine.ErrConflict) {
		t.store.measured.Conflicts.Add(1)
	}
	t.isLocked = false
	t.store.gate.release(t)
}

// isOpen reports whether Kill would end the transaction and release its gate.
func (t *Tx) isOpen() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.Body != nil && !t.committing && t.Body.Err() == nil
}

// setCommitting sets whether the commit releases the gate.
func (t *Tx) setCommitting(is bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.committing = is
}

// Kill rolls back the transaction. It has no effect if the transaction has not begun yet.
func (t *Tx) Kill(why error) {
	t.mu.Lock()
	body := t.Body
	t.mu.Unlock()
	if body != nil {
		body.Kill(why)
	}
}

// describe describes the transaction for the error messages of those who wait for it.
func (t *Tx) describe() string {
	age := time.Since(t.begun).Round(time.Millisecond)
	if t.owner == nil {
		return fmt.Sprintf("%s, begun %v ago, has not ended", t.purpose, age)
	}
	return fmt.Sprintf("the transaction of %s, begun %v ago, has not ended: %s", t.owner.Describe(), age, lockRemedy)
}

// supervise ends the transaction if its leader is replaced, its database is dropped, the node closes, or it exceeds its maximum
// duration. It releases the gate when the transaction has ended, unless commit does.
func (t *Tx) supervise() {
	st := t.store
	long := time.NewTimer(st.timeLimit())
	defer long.Stop()
	dropped := st.engine.Dropped()
	for {
		leader, term, changed := st.replica.Leader()
		if leader != st.self.Node || term != t.term {
			t.Kill(errDeposed)
			changed = nil
		}
		select {
		case <-t.Body.Done():
			t.mu.Lock()
			committing := t.committing
			t.mu.Unlock()
			if !committing {
				st.gate.release(t)
			}
			return
		case <-changed:
		case <-long.C:
			long.Reset(t.checkTime())
		case <-dropped:
			t.Kill(engine.ErrNoDatabase)
			dropped = nil
		case <-st.life.Context().Done():
			t.Kill(fault.ErrClosing)
		}
	}
}

// EndRequest releases the savepoint of an atomic request, and undoes the request before if it has failed. If that is not
// possible, the transaction ends. It returns the error of the request.
func (t *Tx) EndRequest(ctx context.Context, failed *fault.Error) *fault.Error {
	if failed != nil && t.Body.Err() != nil {
		return failed // the statement has ended the transaction
	}
	ctx = context.WithoutCancel(ctx) // a cancelled request is undone too
	var err error
	if failed != nil {
		err = t.Body.RollbackTo(ctx)
	}
	if err == nil {
		err = t.Body.Release(ctx)
	}
	switch {
	case err == nil:
	case failed == nil:
		return RolledBackError(err)
	default:
		failed.Message += "; " + err.Error()
	}
	return failed
}
