package txn

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/read"
)

// maxCompared is the largest number of reads that IsCommitted executes again. It may be called after each one.
const maxCompared = 16

// IsCommitted reports whether all results so far are those of committed rows. They are if no pending entry is under
// them, and if the transaction has only read, and its reads have the same results on a snapshot of the applied entries.
// IsCommitted does not wait. If it returns false, the caller can call AwaitEntries.
func (t *Transaction) IsCommitted() bool {
	if t.base.entry == nil {
		return true
	}
	if !t.mayCompareReads() {
		return false
	}
	doubtful := t.readSet.doubtfulReads()
	if len(doubtful) > maxCompared {
		return false
	}
	t.checkCurrentReads()
	if len(doubtful) == 0 {
		return true
	}
	t.counts.Reads.Executed.Add(uint64(len(doubtful)))
	// An error means that the snapshot does not help. The other reads hold on it if they are still current afterwards.
	return t.compareReads(doubtful) == nil && len(t.readSet.doubtfulReads()) == len(doubtful)
}

// mayCompareReads reports whether the read set consists of reads.
func (t *Transaction) mayCompareReads() bool { return t.readSet.isComplete && !t.Writes() }

// doubtfulReads returns the reads whose pages do not prove that the committed rows give their results.
func (h *readSet) doubtfulReads() (reads []*observed) {
	for i := range h.statements {
		if o := &h.statements[i]; o.IsRead && !o.watched.isCurrent() {
			reads = append(reads, o)
		}
	}
	return reads
}

// compareReads returns an error unless some reads are short, and have the same results on one snapshot.
func (t *Transaction) compareReads(reads []*observed) error {
	return t.m.config.Reads.QuickSeveral(t.values, len(reads) > 1, func(quick read.QuickFunc) error {
		for _, r := range reads {
			hash := newResultHash()
			if err := quick(r.GetStatement().Sql, r.GetStatement().Args, hash); err != nil {
				return err
			}
			if hash.ofRead(nil) != r.result {
				return ErrConflict
			}
		}
		return nil
	})
}

// checkCurrentReads executes the reads that IsCommitted skips, if CheckSkips has asked for that.
func (t *Transaction) checkCurrentReads() {
	if t.m.wrongSkip == nil {
		return
	}
	for _, o := range t.readSet.statements {
		if o.watched.isCurrent() && errors.Is(t.compareReads([]*observed{&o}), ErrConflict) && o.watched.isCurrent() {
			t.m.wrongSkip(o.GetStatement().Sql)
		}
	}
}

// AwaitEntries waits until the pending entries under the results so far are applied. It also works after the end of the
// transaction. It returns the cause of ctx, or ErrOvertaken if other entries were applied or their fate is unknown.
func (t *Transaction) AwaitEntries(ctx context.Context) error {
	if t.base.entry == nil {
		return nil
	}
	select {
	case <-t.base.entry.done:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the commits before the transaction: %w", context.Cause(ctx))
	}
	if t.base.entry.chain.Hash != t.base.chain {
		return ErrOvertaken
	}
	t.base.entry = nil
	return nil
}
