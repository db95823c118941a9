package engine

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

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
	results := make([]raft.Result, 0, len(entries))
	err := e.asApplier(func(expired func() bool) error {
		applied := e.committed.Load().base.Applied.Index
		decoded, stop := e.decoder.decode(applied, entries, refuseCatalog)
		defer e.decoder.release()
		err := e.applyAll(decoded, expired, func(batch []raft.Result, _ []Chain) { results = append(results, batch...) })
		if err != nil || len(results) < len(decoded) {
			return err
		}
		return stop
	})
	return results, err
}

// applyOwn applies entries that a Set has selected for this database, whose preceding entry has the index after. It calls done
// for each batch, and not at all if the file already has the first entry.
func (e *Engine) applyOwn(after raft.Index, entries []decodedEntry, done func([]raft.Result, []Chain)) error {
	return e.asApplier(func(expired func() bool) error {
		switch applied := e.Applied(); {
		case applied >= entries[0].ID.Index:
			return nil
		case applied != after:
			return behindError(*e.generation.Load(), applied, after)
		}
		return e.applyAll(entries, expired, done)
	})
}

// asApplier calls f with an open writer and without a speculative state. expired reports when f should begin no further entry.
func (e *Engine) asApplier(f func(expired func() bool) error) (err error) {
	e.preempt()
	defer e.applying.Unlock()
	defer func() {
		if value := recover(); value != nil {
			err = e.panicked(value)
		}
		e.guard.starved = err != nil && Full(err)
	}()
	began := time.Now()
	e.activity.begin(began)
	defer e.activity.end()
	if err := e.Quarantined(); err != nil && !e.isRepairing.Load() {
		return err
	}
	if err := errors.Join(e.suspension(), e.reopen()); err != nil {
		return err
	}
	e.touch()
	e.writer.returned = 0
	return f(func() bool { return e.writer.returned > maxReturned || e.config.exceedsBatchTime(began) })
}

// applyAll applies entries until expired is true. It calls done with the results of each committed batch, and with the result
// chain after each of its entries.
func (e *Engine) applyAll(entries []decodedEntry, expired func() bool, done func([]raft.Result, []Chain)) error {
	for len(entries) > 0 {
		e.expected.horizon.Store(uint64(entries[len(entries)-1].ID.Index))
		results, chain, err := e.applyNext(entries, expired)
		done(results, chain)
		if entries = entries[len(results):]; err != nil || len(entries) == 0 || expired() {
			return err
		}
	}
	return nil
}

// applyNext applies a restore or a batch at the beginning of entries. Its results are committed, also if it returns an error.
// The caller must hold e.applying.
func (e *Engine) applyNext(entries []decodedEntry, expired func() bool) ([]raft.Result, []Chain, error) {
	first := &entries[0]
	if err := e.checkVersion(first); err != nil {
		return nil, nil, fmt.Errorf("entry %v cannot be applied: %w", first.ID, err)
	}
	before := e.committed.Load().upload
	if before.Whole() && first.restores() == before.First {
		r, err := e.restore(*first)
		if err != nil {
			return nil, nil, err
		}
		return []raft.Result{r}, []Chain{e.Chain()}, nil
	}
	e.checkpointer.beforeBatch(e.writer)
	e.guardSpace()
	b, err := e.writer.applyBatch(e.executable(entries), expired)
	if err != nil {
		e.abandon()
		return nil, nil, err
	}
	if err := b.settle(); err != nil {
		e.abandon()
		return b.results, b.chain, err
	}
	e.beginVerification(b.writer) // before Applied includes its entry
	e.publish(&b.writer.state, b.chain)
	e.pending.applied(entries, b.chain)
	if err := e.removeDropped(before); err != nil {
		e.abandon()
		return b.results, b.chain, err
	}
	if err := e.followVersion(); err != nil {
		return b.results, b.chain, err
	}
	e.checkpointer.afterBatch(e.writer)
	return b.results, b.chain, nil
}

// panicked handles a panic in Apply. The engine applies no more entries, because this one would panic again.
func (e *Engine) panicked(value any) error {
	e.panicErr = &PanicError{Value: value}
	if e.writer != nil {
		e.panicErr.Entry = e.writer.entry
		e.abandon()
	}
	e.log.Error("applying an entry panicked", "index", e.panicErr.Entry.Index, "term", e.panicErr.Entry.Term, "panic", value, "stack", string(debug.Stack()))
	return e.panicErr
}
