package engine

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft"
)

// Apply executes committed entries in order, see raft.Machine. The result of a command is a *Result, that of other
// entries is nil. The first entry must follow the last applied one.
//
// An error means that this node cannot continue now: its disk or memory failed, or the program is too old for an entry.
// Nothing is stored for the entries without results. The next call opens the database again and may succeed. Until
// then, Applied may be less than the index of the last result.
//
// A transaction that keeps the lock ends, unless the entries were pending when it began. A long statement runs again.
func (e *Engine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	decoded, stop := e.decoder.Decode(entries)
	defer e.decoder.Release()
	if i := slices.IndexFunc(decoded, changesCatalog); i >= 0 {
		stop = fmt.Errorf("entry %v cannot be applied and nothing after it: %w", decoded[i].ID, errNeedsSet)
		decoded = decoded[:i]
	}
	return e.applyDecoded(decoded, stop)
}

// changesCatalog reports whether only a Set can apply an entry.
func changesCatalog(d model.Entry) bool { return command.ChangesCatalog(d.Command) }

// applyDecoded is Apply for the only database of a node. It returns stop if it has applied all entries.
func (e *Engine) applyDecoded(entries []model.Entry, stop error) ([]raft.Result, error) {
	results := make([]raft.Result, 0, len(entries))
	err := e.asApplier(func(h *txn.Hold, expired func() bool) error {
		if len(entries) > 0 {
			if err := model.CheckIndex(entries[0].ID, e.Applied()+1); err != nil {
				return err
			}
		}
		err := e.applyAll(h, entries, expired, func(batch []raft.Result, _ []Chain) {
			results = append(results, batch...)
		})
		if err != nil || len(results) < len(entries) {
			return err
		}
		return stop
	})
	return results, err
}

// applyOwn applies entries that a Set has selected for this database, whose preceding entry has the index after. It
// calls done for each batch, and not at all if the file already has the first entry.
func (e *Engine) applyOwn(after raft.Index, entries []model.Entry, done func([]raft.Result, []Chain)) error {
	return e.asApplier(func(h *txn.Hold, expired func() bool) error {
		switch applied := e.Applied(); {
		case applied >= entries[0].ID.Index:
			return nil
		case applied != after:
			return files.BehindError(*e.generation.Load(), applied, after)
		}
		return e.applyAll(h, entries, expired, done)
	})
}

// asApplier calls f with an open writer and without a speculative state. expired reports when f should begin no further
// entry.
func (e *Engine) asApplier(f func(h *txn.Hold, expired func() bool) error) (err error) {
	h := e.txns.Lock(txn.Apply)
	defer h.Unlock()
	defer func() {
		if value := recover(); value != nil {
			err = e.panicked(h, value)
		}
		e.guard.starved = err != nil && Full(err)
	}()
	began := time.Now()
	e.activity.begin(began)
	defer e.activity.end()
	e.limits.BeginWrite()
	defer e.limits.EndWrite()
	if err := e.Quarantined(); err != nil && !e.isRepairing.Load() {
		return err
	}
	if err := errors.Join(e.suspension(), e.reopen(h)); err != nil {
		return err
	}
	e.markUsed()
	h.Writer().ForgetResults()
	return f(h, func() bool {
		return h.Writer() != nil && h.Writer().HasManyResults() || e.config.exceedsBatchTime(began)
	})
}

// applyAll applies entries until expired is true. It calls done with the results of each committed batch, and with the
// result chain after each of its entries.
func (e *Engine) applyAll(
	h *txn.Hold, entries []model.Entry, expired func() bool, done func([]raft.Result, []Chain),
) error {
	for len(entries) > 0 {
		e.expected.horizon.Store(uint64(entries[len(entries)-1].ID.Index))
		results, chain, err := e.applyNext(h, entries, expired)
		done(results, chain)
		entries = entries[len(results):]
		if err != nil || len(entries) == 0 || expired() {
			return err
		}
	}
	return nil
}

// applyNext applies a restore or a batch at the beginning of entries. Its results are committed, also if it returns an
// error.
func (e *Engine) applyNext(h *txn.Hold, entries []model.Entry, expired func() bool) ([]raft.Result, []Chain, error) {
	first := &entries[0]
	if err := e.checkVersion(first); err != nil {
		return nil, nil, fmt.Errorf("entry %v cannot be applied: %w", first.ID, err)
	}
	before := e.State().Upload
	if before.Whole() && first.Restores() == before.First {
		r, err := e.restore(h, *first)
		if err != nil {
			return nil, nil, err
		}
		return []raft.Result{r}, []Chain{e.Chain()}, nil
	}
	e.checkpointer.BeforeBatch(h.Writer())
	e.guardSpace(h)
	b, err := h.Writer().ApplyBatch(e.executable(entries), expired)
	if err != nil {
		h.Abandon()
		return nil, nil, err
	}
	if err := b.Settle(); err != nil {
		h.Abandon()
		return b.Results, b.Chain, err
	}
	e.beginVerification(b.Writer) // before Applied includes its entry
	e.publish(&b.Writer.State, b.Chain)
	e.txns.Applied(entries, b.Chain)
	if err := e.removeDropped(b.Writer, before); err != nil {
		h.Abandon()
		return b.Results, b.Chain, err
	}
	if err := e.followVersion(h); err != nil {
		return b.Results, b.Chain, err
	}
	e.checkpointer.AfterBatch(h.Writer())
	return b.Results, b.Chain, nil
}

// panicked handles a panic in Apply. The engine applies no more entries, because this one would panic again.
func (e *Engine) panicked(h *txn.Hold, value any) error {
	e.panicErr = &PanicError{Value: value}
	if h.Writer() != nil {
		e.panicErr.Entry = h.Writer().LastEntry()
		h.Abandon()
	}
	e.log.Error("applying an entry panicked",
		"index", e.panicErr.Entry.Index, "term", e.panicErr.Entry.Term, "panic", value, "stack", string(debug.Stack()))
	return e.panicErr
}
