package txn

import (
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// Effort describes the writes of a transaction so far, which its entry will repeat.
type Effort struct {
	// IsLong reports that the transaction is a long write, see model.LongTime.
	IsLong bool
	// IsWriting reports that a write is running. Steps counts only those that have ended.
	IsWriting bool
	Steps     int64
}

// EffortOf returns the effort of a transaction. Any goroutine may call it.
func EffortOf(t *Transaction) Effort {
	t.mu.Lock()
	defer t.mu.Unlock()
	computed, isWriting := t.computed, !t.writingSince.IsZero()
	if isWriting {
		computed += time.Since(t.writingSince)
	}
	return Effort{computed > model.LongTime || t.work.Exceeds(model.Brief), isWriting, t.work.Steps}
}

func (t *Transaction) beginWrite() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writingSince = time.Now()
}

func (t *Transaction) endWrite(w *writer.Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.computed, t.work, t.writingSince = t.computed+time.Since(t.writingSince), w.Work(), time.Time{}
}
