package txn

import (
	"errors"
	"fmt"
)

// errInvariant ends a transaction that could have wrong results. Its writes are not committed yet, so the database and
// the other transactions are intact.
var errInvariant = errors.New("rsqld has a bug, which you should report: the transaction violates its invariant")

// checkInvariants asserts those of doc.go when an ordinary call has put the transaction on the writer. Every commit
// passes here. The third one would cost the reads that it saves, so only the searches check it, see checksSkips.
func (t *Transaction) checkInvariants(h *Hold) error {
	violated := 0
	switch isReplayed := !t.keepsLock; {
	case isReplayed && (!t.readSet.isComplete || len(t.readSet.statements) < len(t.steps) || t.base.schema != h.schema()):
		violated = 1
	case t.base.place != onWriter:
		violated = 2
	case t.base.isMixed || t.base.hasLeft: // so no result of a shortcut outlasts this call either (5)
		violated = 4
	case t.keepsLock && t.m.exclusive.Load() != t && t.Err() == nil:
		violated = 6
	case t.time < h.writer.State.Time:
		violated = 7
	default:
		return nil
	}
	h.m.config.Log.Error("a transaction was rolled back", "err", errInvariant, "invariant", violated)
	return fmt.Errorf("%w %d", errInvariant, violated)
}
