package writer

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

// Batch is a sequence of entries that are applied in one SQLite transaction, most in their own savepoint. The result of
// an entry must not depend on the division into batches:
//
//   - Before each entry, the clock, the random numbers, changes(), total_changes() and last_insert_rowid() are set from
//     the entry.
//   - Deferred foreign keys are checked after each entry, and PRAGMA defer_foreign_keys is reset.
//   - An entry that uses the temporary database is the last one of its batch. After the commit this database is
//     removed, because SQLite cannot remove all of it within a transaction.
//   - An entry can abort the batch: INSERT OR ROLLBACK, RAISE(ROLLBACK) and similar statements end the transaction, and
//     SQLite can undo some entries only with it. Then the entries before it are executed again and committed together
//     with the error of the aborting entry. An entry is executed at most twice, because the second transaction is
//     committed.
//
// A transaction for each entry would not need the last two rules, but takes seven times as long.
type Batch struct {
	*Writer
	Results []raft.Result
	Chain   []model.Chain
}

// ApplyBatch applies entries in one transaction, up to the last one, an entry that aborts the batch, a change of the
// settings, a use of the temporary database, the entry before a restore, or the entry after which expired is true. The
// results are those of the entries that are committed.
func (w *Writer) ApplyBatch(entries []model.Entry, expired func() bool) (*Batch, error) {
	committed := w.State
	b := &Batch{Writer: w, Results: make([]raft.Result, 0, len(entries)), Chain: make([]model.Chain, 0, len(entries))}
	if w.HasRehearsed() {
		entries = entries[:1] // its events take their index from the batch
	} else if err := w.Begin(); err != nil {
		return b, fmt.Errorf("beginning a batch: %w", err)
	}
	for i, entry := range entries {
		if i > 0 && (entry.Restores() != 0 || entry.ChangesExecution() != nil || entry.Command.GetRehearsed() != nil) {
			break // they are separate batches
		}
		r, err := b.apply(entry)
		if err != nil {
			return &Batch{Writer: w}, fmt.Errorf("applying entry %v: %w", entry.ID, err)
		}
		if w.Conn.Autocommit() {
			return w.applyAborted(&committed, entries[:i], entry, r, b)
		}
		if err := b.record(entry, r); err != nil {
			return &Batch{Writer: w}, fmt.Errorf("recording entry %v: %w", entry.ID, err)
		}
		if w.State.Unsettled || w.verify != [8]byte{} || w.Conn.HasTemporary() || expired() {
			break
		}
	}
	if w.config.CheckCommit != nil {
		if err := w.config.CheckCommit(w.Conn); err != nil {
			return b, model.OfEnvironment(err)
		}
	}
	return b, w.commit(entries[:len(b.Results)]...)
}

// applyAborted applies the entries before one that aborted the batch again, and stores the error of the aborting entry.
func (w *Writer) applyAborted(
	committed *system.State, before []model.Entry, aborting model.Entry, r *model.Result, first *Batch,
) (*Batch, error) {
	none := &Batch{Writer: w}
	if model.Doubtful(r.Err) {
		err := model.OfEnvironment(w.Conn.TakeRefusal())
		if err == nil {
			err = w.config.ResolveDoubt(r)
		}
		if err != nil {
			return none, fmt.Errorf("applying entry %v: %w", aborting.ID, err)
		}
	}
	b, err := w.redo(committed, before)
	if err != nil {
		return none, fmt.Errorf("executing the entries before %v again, which ended their transaction: %w",
			aborting.ID, err)
	}
	if b.Writer.State.Chain != first.lastChain(committed) {
		return none, fmt.Errorf("executing the entries before %v again gave other results: "+
			"this node is not deterministic", aborting.ID)
	}
	b.Results = first.Results
	w.PassEntry(aborting) // the rollback has also reset the time
	if err := b.record(aborting, r); err != nil {
		return none, fmt.Errorf("recording entry %v: %w", aborting.ID, err)
	}
	return b, w.commit(append(slices.Clip(before), aborting)...)
}

// lastChain returns the chain after the last entry of the batch.
func (b *Batch) lastChain(committed *system.State) model.Chain {
	if len(b.Chain) == 0 {
		return committed.Chain
	}
	return b.Chain[len(b.Chain)-1]
}

// redo applies entries in a new transaction. It returns an error if one of them ends the transaction.
func (w *Writer) redo(committed *system.State, entries []model.Entry) (*Batch, error) {
	w.RestoreState(committed)
	w.changes.restart()
	b := &Batch{Writer: w}
	if err := w.restoreConnection(w.schemaChanged); err != nil {
		return b, err
	}
	if err := w.Begin(); err != nil {
		return b, err
	}
	for _, entry := range entries {
		r, err := b.apply(entry)
		if err != nil {
			return b, err
		}
		if w.Conn.Autocommit() {
			return b, fmt.Errorf("entry %v ended the transaction: %w", entry.ID, r.Err)
		}
		if err := b.record(entry, r); err != nil {
			return b, err
		}
	}
	return b, nil
}

// record is Advance, and adds the result to those of the batch.
func (b *Batch) record(entry model.Entry, r *model.Result) error {
	if err := b.config.Fault.At(model.StepExecute, entry); err != nil {
		return err
	}
	if err := b.Advance(entry, r); err != nil {
		return err
	}
	b.Chain = append(b.Chain, b.State.Chain)
	if r == nil {
		b.Results = append(b.Results, nil)
	} else {
		b.Results = append(b.Results, r)
	}
	return b.config.Fault.At(model.StepRecord, entry)
}

// apply executes an entry. The known errors of a command are in its result.
func (b *Batch) apply(entry model.Entry) (*model.Result, error) {
	if err := b.config.Fault.At(model.StepBegin, entry); err != nil {
		return nil, err
	}
	switch {
	case entry.Command != nil:
		return b.command(entry)
	case entry.Kind == raft.EntryConfiguration:
		if err := b.Configure(entry.ID.Index, entry.Configuration); err != nil {
			return nil, err
		}
		return nil, b.LimitStandingToken(entry.Configuration)
	}
	return nil, nil
}

// TakeVerification returns the ID of the verification that the last batch has requested, or zero, and forgets it.
func (w *Writer) TakeVerification() (id [8]byte) {
	id, w.verify = w.verify, id
	return id
}
