package engine

import (
	"fmt"

	"github.com/rsqld/rsqld/raft"
)

// batch is a sequence of entries that are applied in one SQLite transaction, most in their own savepoint. The result of
// an entry must not depend on the division into batches:
//
//   - Before each entry, the clock, the random numbers, changes(), total_changes() and last_insert_rowid() are set from
//     the entry.
//   - Deferred foreign keys are checked after each entry, and PRAGMA defer_foreign_keys is reset.
//   - An entry that uses the temporary database is the last one of its batch. After the commit this database is removed,
//     because SQLite cannot remove all of it within a transaction.
//   - An entry can abort the batch: INSERT OR ROLLBACK, RAISE(ROLLBACK) and similar statements end the transaction, and
//     SQLite can undo some entries only with it. Then the entries before it are executed again and committed together
//     with the error of the aborting entry. An entry is executed at most twice, because the second transaction is
//     committed.
//
// A transaction for each entry would not need the last two rules, but takes seven times as long.
type batch struct {
	*writer
	results []raft.Result
	chain   []Chain
}

// applyBatch applies entries in one transaction, up to the last one, an entry that aborts the batch, a change of the
// settings, a use of the temporary database, the entry before a restore, or the entry after which expired is true. The
// results are those of the entries that are committed.
func (w *writer) applyBatch(entries []decodedEntry, expired func() bool) (*batch, error) {
	committed := w.state
	b := &batch{writer: w, results: make([]raft.Result, 0, len(entries)), chain: make([]Chain, 0, len(entries))}
	if err := w.begin(); err != nil {
		return b, fmt.Errorf("beginning a batch: %w", err)
	}
	for i, entry := range entries {
		if i > 0 && (entry.restores() != 0 || entry.changesExecution() != nil) {
			break // they are separate batches
		}
		r, err := b.apply(entry)
		if err != nil {
			return &batch{writer: w}, fmt.Errorf("applying entry %v: %w", entry.ID, err)
		}
		if w.conn.Autocommit() {
			return w.applyAborted(&committed, entries[:i], entry, r, b)
		}
		if err := b.record(entry, r); err != nil {
			return &batch{writer: w}, fmt.Errorf("recording entry %v: %w", entry.ID, err)
		}
		if w.state.unsettled || w.verify != (verification{}) || w.conn.HasTemporary() || expired() {
			break
		}
	}
	return b, w.commit()
}

// applyAborted applies the entries before one that aborted the batch again, and stores the error of the aborting entry.
func (w *writer) applyAborted(committed *state, before []decodedEntry, aborting decodedEntry, r *Result, first *batch) (*batch, error) {
	none := &batch{writer: w}
	if doubtful(r.Err) {
		if err := w.resolveDoubt(r); err != nil {
			return none, fmt.Errorf("applying entry %v: %w", aborting.ID, err)
		}
	}
	b, err := w.redo(committed, before)
	if err != nil {
		return none, fmt.Errorf("executing the entries before %v again, which ended their transaction: %w", aborting.ID, err)
	}
	if b.writer.state.chain != first.lastChain(committed) {
		return none, fmt.Errorf("executing the entries before %v again gave other results: this node is not deterministic", aborting.ID)
	}
	b.results = first.results
	w.passEntry(aborting) // the rollback has also reset the time
	if err := b.record(aborting, r); err != nil {
		return none, fmt.Errorf("recording entry %v: %w", aborting.ID, err)
	}
	return b, w.commit()
}

// lastChain returns the chain after the last entry of the batch.
func (b *batch) lastChain(committed *state) Chain {
	if len(b.chain) == 0 {
		return committed.chain
	}
	return b.chain[len(b.chain)-1]
}

// redo applies entries in a new transaction. It returns an error if one of them ends the transaction.
func (w *writer) redo(committed *state, entries []decodedEntry) (*batch, error) {
	w.restoreState(committed)
	w.changes.restart()
	b := &batch{writer: w}
	if err := w.restoreConnection(w.schemaChanged); err != nil {
		return b, err
	}
	if err := w.begin(); err != nil {
		return b, err
	}
	for _, entry := range entries {
		r, err := b.apply(entry)
		if err != nil {
			return b, err
		}
		if w.conn.Autocommit() {
			return b, fmt.Errorf("entry %v ended the transaction: %w", entry.ID, r.Err)
		}
		if err := b.record(entry, r); err != nil {
			return b, err
		}
	}
	return b, nil
}

// advance updates the state after an entry and stores the result for its session. r is nil for an entry that is not a
// command.
func (w *writer) advance(entry decodedEntry, r *Result) error {
	if err := w.makeRoom(); err != nil {
		return err
	}
	if r != nil {
		if err := w.storeResult(entry.command, r); err != nil {
			return err
		}
	}
	if err := w.sweep(entry); err != nil {
		return err
	}
	w.state.noteApplied(entry, r)
	return nil
}

// record is advance, and adds the result to those of the batch.
func (b *batch) record(entry decodedEntry, r *Result) error {
	if err := b.advance(entry, r); err != nil {
		return err
	}
	b.chain = append(b.chain, b.state.chain)
	if r == nil {
		b.results = append(b.results, nil)
		return nil
	}
	b.results = append(b.results, r)
	return nil
}

// apply executes an entry. It returns only errors of the environment. Errors of a command are in its result.
func (b *batch) apply(entry decodedEntry) (*Result, error) {
	b.entry = entry.ID
	switch {
	case entry.command != nil:
		return b.command(entry)
	case entry.Kind == raft.EntryConfiguration:
		if err := b.configure(entry.ID.Index, entry.configuration); err != nil {
			return nil, err
		}
		return nil, b.limitStandingToken(entry.configuration)
	}
	return nil, nil
}
