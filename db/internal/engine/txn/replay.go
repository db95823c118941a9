package txn

import (
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/autokey"
	"github.com/rsqld/rsqld/db/internal/engine/conflict"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A concurrent transaction lets others write between its statements. Before it continues, it replays its earlier
// statements on the current state. If all have the results that the client has received, it could as well have begun
// now. Otherwise it has a conflict. A replay that compares the results is a validation.

// replay executes the earlier statements of a transaction again, on a connection that contains none of them.
type replay struct {
	t    *Transaction
	conn conn
}

// replayOnWriter puts the earlier statements of the transaction on top of the speculative state, which becomes its
// base. It validates them unless their results are known to be right there.
func (t *Transaction) replayOnWriter(h *Hold) error {
	earliest, isOverdue := t.earliestTime(h)
	t.time = max(t.time, earliest)
	isSameState := t.base.isState(h)
	if err := h.writer.BeginSteps(t.time, t.values); err != nil {
		return err
	}
	p := replay{t, writerConn{h}}
	var err error
	switch {
	case !t.base.isSet():
		t.setSchema(h.schema(), h.writer)
	case isSameState && !isOverdue && !t.base.isMixed && !t.base.hasLeft:
		err = p.restoreWrites()
	case isSameState:
		err = p.validate(earliest)
	case t.keepsLock: // it has no read set, and only a lost or an unannounced entry can change its state
		err = ErrOvertaken
	case t.base.schema != h.schema():
		err = &conflict.Conflict{Subject: "the schema"}
	case t.keys.HasLostID():
		err = &conflict.Conflict{Subject: "the next id"}
	default:
		t.base.beginReplay(h)
		err = p.validate(earliest)
	}
	if err == nil {
		t.base.moveToWriter(h)
	}
	return err
}

// earliestTime returns the time before which no statement of the transaction may run on the speculative state.
// isOverdue reports that a transaction with the lock has run since its last call, and may have seen a deadline pass.
func (t *Transaction) earliestTime(h *Hold) (earliest int64, isOverdue bool) {
	earliest = h.writer.State.Time
	isOverdue = t.base.isSet() && !t.keepsLock && t.base.lockedTime != h.speculation.lockedTime
	if isOverdue {
		earliest = max(earliest, h.speculation.lockedTime)
	}
	return earliest, isOverdue
}

// setSchema binds the transaction to a schema before its first statement. The execution version is a part of that, and
// decides whether writes get secret random numbers.
func (t *Transaction) setSchema(s autokey.Schema, w *writer.Writer) {
	t.base.schema = s
	if w.Follows(model.SecretRandom) {
		t.random.writes = t.random.reads
	}
}

// restoreWrites executes only the steps of the entry. That is enough on the state of the base, because statements are
// deterministic.
func (p replay) restoreWrites() error {
	t, w := p.t, p.conn.Writer()
	defer t.readSet.measureReplay(w, len(t.steps))()
	t.countSteps(t.steps)
	t.viewer.replayed += len(t.steps)
	for _, step := range t.steps {
		if err := w.Replay(step, t.random.writes); err != nil {
			return err
		}
	}
	return nil
}

// validate executes the statements of the read set at no time before earliest, and compares their results. It returns a
// *conflict.Conflict if one differs. After any other error that is not known.
func (p replay) validate(earliest int64) error {
	keys := p.t.keys.BeginReplay(p.conn, earliest)
	err := p.compareAll(&keys)
	if err != nil {
		keys.Undo()
	}
	return err
}

func (p replay) compareAll(keys *autokey.Replay) error {
	t, w := p.t, p.conn.Writer()
	t.effort.restart()
	defer t.readSet.measureReplay(w, len(t.readSet.statements))()
	var unchanged skipper
	for _, o := range t.readSet.statements {
		var err error
		switch {
		case unchanged.skips(w, o):
			err = p.skip(o)
		case o.isFailedCommit:
			err = p.confirmViolation()
		case o.GetStatement() == nil: // a savepoint has no result
			err = w.Replay(o.Step, t.random.writes)
		default:
			err = p.compare(o, keys)
		}
		if err != nil {
			return err
		}
	}
	return keys.Check()
}

// compare executes one statement, and returns a conflict if it has another result.
func (p replay) compare(o observed, keys *autokey.Replay) error {
	t := p.t
	if err := keys.Before(o.Executed); err != nil {
		return err
	}
	p.conn.Writer().StepContext(o.Time, o.UuidTime, t.random.of(o.IsRead), o.Seed)
	hash := newResultHash()
	result, err := p.execute(o, hash)
	keys.After()
	t.countExecution(o.IsRead)
	t.viewer.replayed++
	t.readSet.work += hash.bytes / bytesPerStep
	differs := result != o.result
	if differs {
		o.watched.forget()
	}
	if err != nil && !model.Deterministic(err) {
		return err
	}
	_, isFatal := errors.AsType[*writer.FatalError](err) // it has ended no transaction at first
	if differs || isFatal {
		return keys.Explain(o.Executed, err)
	}
	return nil
}

// confirmViolation returns a conflict unless a commit would fail again after the statements so far.
func (p replay) confirmViolation() error {
	violation := p.conn.Writer().CheckForeignKeys()
	switch {
	case violation == nil:
		return &conflict.Conflict{Subject: "a foreign key that had refused the commit"}
	case model.Deterministic(violation):
		return nil
	}
	return violation
}

// execute runs a statement, and returns the hash of its result and its error.
func (p replay) execute(o observed, hash *resultHash) (uint64, error) {
	w := p.conn.Writer()
	var packed []byte
	row := func(stmt *sqlite.Stmt) error {
		packed = model.AppendRow(packed[:0], stmt, stmt.ColumnCount())
		return hash.Row(packed)
	}
	if o.IsRead {
		err := w.ReplayRead(o.GetStatement(), func(stmt *sqlite.Stmt) error {
			return o.watched.drain(stmt, hash, func() error { return row(stmt) })
		})
		return hash.ofRead(err), err
	}
	p.t.beginWrite(o.Executed) // other writers may have given it more to do than at first
	defer p.t.endWrite(p.conn)
	got, err := w.ReplayStatement(o.GetStatement(), row)
	return hash.ofWrite(w, got, err), err
}
