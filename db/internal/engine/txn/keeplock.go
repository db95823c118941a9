package txn

import "github.com/rsqld/rsqld/db/internal/engine/writer"

// Others wait while a transaction replays its statements. When one replay costs them as much as a round trip under the
// lock would, the transaction keeps the write lock instead, like an exclusive one. So does a transaction that cannot be
// replayed cheaply at all, and one that has inserted into a contended table (see package autokey).
//
// No entry follows from then on, so the transaction is never validated again. It must therefore be valid at that
// moment. That is why only an ordinary call on the writer begins to keep the lock: a shortcut or a view gives up its
// statement when mustKeepLock becomes true.

const (
	// maxReplayWork is the work of such a replay, about 1 ms. Each step of SQLite's virtual machine counts 1, as do
	// bytesPerStep bytes of rows. Each statement counts statementWork.
	maxReplayWork = 32 << 10
	bytesPerStep  = 32
	statementWork = 256
	// MaxObserved is the number of statements after which a transaction keeps the lock. It bounds the replay at its
	// commit.
	MaxObserved = 512
)

// KeepsLock reports whether the caller must hold the write lock until the transaction has ended. Then it has no
// conflicts with later entries.
func (t *Transaction) KeepsLock() bool { return t.keepsLock }

// IsLarge reports whether the transaction has changed the schema, or has done more work than an ordinary script may.
// Others should not speculate on its entry.
func (t *Transaction) IsLarge() bool { return t.isLarge }

// mustKeepLock reports whether a concurrent transaction whose statements are on w should become exclusive.
func (t *Transaction) mustKeepLock(w *writer.Writer) bool {
	return t.hasGrownLarge(w) || t.readSet.isLong() || t.keys.HasContendedTable(t.base.schema)
}

func (t *Transaction) hasGrownLarge(w *writer.Writer) bool {
	return t.bytes > MaxSmallBytes || w.Work().Exceeds(w.State.Limits.Light) || w.StepsChangeSchema()
}

// isLong reports whether replaying the statements takes too much time or memory.
func (s *readSet) isLong() bool {
	return len(s.statements) >= MaxObserved || s.work > maxReplayWork || s.bytes > MaxSmallBytes
}

// reviewLock decides after an ordinary call whether the transaction is large, keeps the lock, and needs its read set.
func (t *Transaction) reviewLock(h *Hold) {
	if t.hasGrownLarge(h.writer) {
		t.isLarge = true
	}
	if !t.keepsLock && t.mustKeepLock(h.writer) {
		t.keepLock(h)
	}
	if t.keepsLock {
		h.speculation.lockedTime = t.time
	}
	if !t.needsReadSet() {
		t.readSet = readSet{}
	}
}

// keepLock makes the transaction the one that keeps the lock. No summary has its changes, so views must wait too.
func (t *Transaction) keepLock(*Hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keepsLock = true
	t.m.views.Outdate()
	if t.endErr == nil {
		t.m.exclusive.Store(t)
	}
}

// needsReadSet reports whether a validation or IsCommitted may execute the statements again.
func (t *Transaction) needsReadSet() bool {
	if !t.keepsLock {
		return true
	}
	return t.base.entry != nil && t.mayCompareReads() && !t.readSet.isLong()
}
