package writer

import (
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/raft"
)

// errMissingError reports that SQLite rolled back a transaction although no statement failed.
var errMissingError = errors.New("SQLite rolled the transaction back without an error")

// command executes a command and rolls it back if it fails. A repeated write returns the stored result.
func (w *Writer) command(entry model.Entry) (*model.Result, error) {
	index, c := entry.ID.Index, entry.Command
	w.PassEntry(entry)
	if entry.Database() != w.config.Database { // no database was ever created
		return model.RefusedResult(index, model.ErrNoDatabase), nil
	}
	if c.GetFailure() != nil || c.GetVerdict() != nil {
		return w.judged(index, c)
	}
	if w.HasRehearsed() {
		return w.adopt(index), nil
	}
	if !w.isAsRehearsed(c) { // see recallEarly
		if r, err := w.Recall(index, c); r != nil || err != nil {
			return r, err
		}
	}
	return w.perform(index, c)
}

// perform executes a command that its session permits, and rolls it back if it fails.
func (w *Writer) perform(index raft.Index, c *commandpb.Command) (*model.Result, error) {
	before, began := w.State, time.Now()
	w.changes.begin(index)
	r, err := w.run(index, c, w.meter.limits.BudgetOf(c))
	if err != nil {
		return nil, err
	}
	if w.config.Slow != nil && time.Since(began) > model.LongTime {
		w.config.Slow.Store(uint64(index))
	}
	if r.Partial {
		before.Content = w.State.Content
	}
	if r.Err != nil {
		w.State = before
	}
	w.changes.end(r.Err != nil && !r.Partial)
	return r, w.endEntry(r)
}

// judged executes a Failure or a Verdict. It uses as little as possible of what the failed entry has used.
func (w *Writer) judged(index raft.Index, c *commandpb.Command) (*model.Result, error) {
	defer model.Suspend(w.Conn).Resume()
	if v := c.GetVerdict(); v != nil {
		return &model.Result{Index: index}, w.CheckVerdict(v)
	}
	return w.Fail(index, c)
}

// run executes a command. If it fails, endEntry must undo its changes.
func (w *Writer) run(index raft.Index, c *commandpb.Command, b model.Budget) (*model.Result, error) {
	w.left, w.Preparer.NewTables = connChanges{}, nil
	w.migration.reset()
	defer w.migration.reset() // it refers to the memory of the command
	if c.GetScript() == nil { // a script opens the savepoint itself if it needs one
		if err := w.openSavepoint(); err != nil {
			return nil, err
		}
	}
	used, err := w.LimitedBytes()
	if err != nil {
		return nil, err
	}
	now := w.State.Time
	if c.Rehearsed != nil {
		now = c.Rehearsed.Time
	}
	w.setContext(now, model.KeyOfScript(c.GetScript()), c.Seed,
		model.DecodeSessionValues(c.SessionValues, w.State.Limits.SessionValues()))
	w.meter.beginEntry(b)
	r := &model.Result{Index: index}
	scanned := w.Conn.Scanned()
	w.effects = &r.Effects
	r.Err = w.body(c, r)
	w.effects = nil
	r.Steps, r.Scanned = w.meter.done.Steps, w.Conn.Scanned()-scanned
	if r.Err == nil || r.Partial {
		err := w.CheckForeignKeys()
		if err == nil && (c.GetScript() != nil || c.GetTransaction() != nil) {
			err = w.checkSize(c, used)
		}
		if err == nil {
			err = w.release()
		}
		if err == nil {
			err = w.checkReadable()
		}
		if err != nil {
			r.Err, r.Partial = err, false
		}
	}
	if w.Follows(model.ReadableSchemas) || w.config.CountsRows { // a trial that fails becomes no entry
		r.Err = w.refuseUnreadable(r.Err)
	}
	if model.Doubtful(r.Err) && (c.GetScript() != nil || c.GetTransaction() != nil) {
		r.Partial, w.left.unprotected = false, true // SQLite refuses further writes in this transaction
	} else if err := w.unforeseenError(r); err != nil {
		return nil, err
	}
	if r.Err != nil {
		model.SetFailed(r)
	}
	if r.Err != nil && !r.Partial || !w.Follows(model.ChainedEffects) {
		r.Effects.Hash = 0
	}
	return r, nil
}

// body executes the body of a command.
func (w *Writer) body(c *commandpb.Command, r *model.Result) error {
	if err := model.CheckCommandRules(c, w.State.Execution.Version); err != nil {
		return model.Refuse(err)
	}
	if err := w.checkRehearsed(c); err != nil {
		return err
	}
	if c.GetScript() == nil && c.GetTransaction() == nil && w.Follows(model.IndependentSQL) {
		defer model.Suspend(w.Conn).Resume()
	}
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return w.script(body.Script, r)
	case *commandpb.Command_Transaction:
		return w.transaction(body.Transaction, r)
	case *commandpb.Command_Abandon:
		return model.ErrAbandoned
	case *commandpb.Command_Verify:
		w.verify = [8]byte(body.Verify.Id)
		return nil
	case *commandpb.Command_UploadPart:
		return w.UploadPart(r.Index, body.UploadPart, w.config.WriteUpload)
	case *commandpb.Command_DropUpload:
		return w.DropUpload(body.DropUpload)
	case *commandpb.Command_Restore: // Succeed executes it if the file is uploaded
		return model.ErrNoUpload
	}
	return w.ApplyCommand(c, r)
}

// checkSize returns an error if the current entry has made the database too large, see Tables.CheckGrowth.
func (w *Writer) checkSize(c *commandpb.Command, before int64) error {
	if w.State.MaxSize == 0 {
		return nil
	}
	if err := w.FlushVirtual(); err != nil {
		return w.State.Limits.Named(err)
	}
	return w.CheckGrowth(c, before)
}

// openSavepoint opens the savepoint of the entry.
func (w *Writer) openSavepoint() error {
	err := model.Once(w.own.savepoint)
	w.left.savepoint = err == nil
	return err
}

// release releases the savepoint of a successful entry, if it has one. Then virtual tables write the changes that they
// have buffered, so that an error is the result of this entry. For example, a full-text index has no room for another
// segment if its options prevent merging. Writing them within the savepoint would make a small entry 20 % slower.
// Therefore the savepoint no longer exists if writing fails, and the entry rolls back the transaction.
func (w *Writer) release() error {
	var err error
	if w.left.savepoint {
		err = model.Once(w.own.release)
	}
	if err == nil {
		err = w.FlushVirtual()
	}
	if err == nil {
		return nil
	}
	if !w.Conn.Autocommit() {
		if err := model.Exec(w.Conn, "ROLLBACK"); err != nil {
			return err
		}
	}
	return w.State.Limits.Named(err)
}

// FlushVirtual makes virtual tables write buffered changes, as they do at each savepoint.
func (w *Writer) FlushVirtual() error {
	if !w.Conn.WroteVirtual() {
		return nil
	}
	if err := model.Once(w.own.savepoint); err != nil {
		return err
	}
	return model.Once(w.own.release)
}

// CheckForeignKeys returns an error if the entry leaves a deferred foreign key violated. SQLite itself would detect
// this only at the end of the batch, and other entries would fail too.
func (w *Writer) CheckForeignKeys() error {
	if !w.uses(sourceForeignKeys) {
		return nil
	}
	violated, err := w.Conn.DeferredFKs()
	if err != nil {
		return err
	}
	if violated != 0 && w.migration.census != nil {
		if passes, err := w.passesCensus(); err != nil || passes {
			return err
		}
	}
	if violated != 0 {
		return foreignKeyError("")
	}
	w.Conn.ClearDeferredFKs() // the sum of the counters is 0, but the counters may not be
	return nil
}

// unforeseenError returns the error of an entry unless all nodes are known to have it.
func (w *Writer) unforeseenError(r *model.Result) error {
	switch {
	case r.Err == nil && w.Conn.Autocommit():
		return errMissingError
	case r.Err == nil || model.Deterministic(r.Err):
		return nil
	}
	return r.Err
}

// connChanges describes the changes of an entry to the state of the connection.
type connChanges struct {
	// savepoint reports whether the savepoint of the entry was opened.
	savepoint bool
	// unprotected reports whether no savepoint can undo the entry.
	unprotected bool
	// schema reports whether a statement has changed the schema or the statistics, or has failed to.
	schema bool
	// stale reports whether it has done so since the schema was read.
	stale bool
	// virtual reports whether a virtual table was created. SQLite does not notify it of a rollback to an earlier
	// savepoint. FTS5 would then try to write buffered changes to tables that no longer exist.
	virtual bool
}

// add records an executed statement. changed reports whether the schema in memory is another one than before, or may be
// after an error. It is the same after CREATE TABLE IF NOT EXISTS for an existing table.
func (l *connChanges) add(f *policy.Analysis, changed bool) {
	l.stale = l.stale || f.Schema && changed || f.NewStatistics
	l.schema = l.schema || l.stale
	l.virtual = l.virtual || f.CreatesVirtual && changed
}

// endEntry rolls back a failed entry and resets the state of the connection that it has changed.
func (w *Writer) endEntry(r *model.Result) error {
	if w.Conn.Autocommit() {
		return nil // the whole transaction was rolled back
	}
	failed := r.Err != nil && !r.Partial
	if failed && (w.left.virtual || w.left.unprotected) {
		return model.Exec(w.Conn, "ROLLBACK") // the entry aborts the batch
	}
	if failed && w.left.savepoint {
		if err := model.Once(w.own.undo); err != nil {
			return err
		}
		if err := model.Once(w.own.release); err != nil {
			return err
		}
	}
	if err := w.restoreConnection(w.left.schema && failed || w.left.stale); err != nil || !w.left.schema {
		return err
	}
	return w.State.LoadSchema(w.Conn)
}
