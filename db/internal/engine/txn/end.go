package txn

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Kill interrupts and rolls back the transaction with the error why. It has no effect after the end of the transaction.
// Any goroutine may call it, and also Done and Err.
func (t *Transaction) Kill(why error) {
	t.markEnded(why)
	t.viewer.leave()
	if t.m.latest.Load() == t { // otherwise a call that makes it current sees the end
		h := t.m.lock(Keep) // no transaction is current during a Loan
		defer h.Unlock()
		h.remove(t)
	}
}

// Done returns a channel that is closed when the transaction has ended.
func (t *Transaction) Done() <-chan struct{} { return t.done }

// Err returns the reason for the end of the transaction, wrapped with ErrTransactionOver, or nil if it is open.
func (t *Transaction) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.endErr
}

// RolledBack reports whether a statement has rolled the transaction back, as INSERT OR ROLLBACK does. In SQLite, no
// transaction is open after it.
func (t *Transaction) RolledBack() bool { return t.rolledBack }

// markEnded ends the transaction and interrupts its statement. The speculative state may still contain its changes.
func (t *Transaction) markEnded(why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.endErr != nil {
		return
	}
	t.endErr = &endError{why}
	t.m.open.Add(-1)
	t.m.exclusive.CompareAndSwap(t, nil)
	t.keys.Release()
	close(t.done)
	if t.interrupt != nil {
		t.interrupt(t.endErr)
	}
}

// setInterrupt sets the function that ends the running call on the writer, or nil after the call.
func (t *Transaction) setInterrupt(h *Hold, interrupt context.CancelCauseFunc) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interrupt = interrupt
	if interrupt == nil {
		h.m.running.Store(nil)
		return
	}
	h.m.running.Store(t)
	if t.endErr != nil {
		interrupt(t.endErr)
	}
}

// interruptStatement interrupts the running call, if there is one.
func (t *Transaction) interruptStatement(why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.interrupt != nil {
		t.interrupt(why)
	}
}

// endError is ErrTransactionOver with its reason.
type endError struct{ why error }

func (e *endError) Error() string   { return model.ErrTransactionOver.Error() + ": " + e.why.Error() }
func (e *endError) Unwrap() []error { return []error{model.ErrTransactionOver, e.why} }
