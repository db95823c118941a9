package hrana

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/sqltext"
)

// output receives the results of the steps of a batch, in their order. Each of its errors ends the batch.
type output interface {
	// begin begins the result of a step.
	begin(step int, columns []driver.Column) error
	row(values []any) error
	// end ends the result of a step that has succeeded with a number of rows, also if they were not sent.
	end(rows int, done driver.Done) error
	// fail replaces the result of a step by an error. It may follow begin.
	fail(step int, f *failure) error
}

// run executes the steps of a batch on a stream.
type run struct {
	stream *stream
	out    output
	// key is the idempotency key for this batch, or empty.
	key      string
	steps    []runStep
	outcomes []outcome // of each step
	// readOnly refuses the steps that write, if they are executed singly.
	readOnly bool
	closing  closing
	// final reports that the stream is closed after the last step.
	final bool
	// undone refuses the steps up to a ROLLBACK, after an atomic request or a COMMIT has failed. It protects the rest
	// of this batch, also if the stream has no transaction any more.
	undone bool
	// failed is the newest error of a step.
	failed *failure
	// singly is the last step of a transaction that is executed step by step, because its atomic request has failed.
	singly int
	// temporaries belongs to the whole HTTP request.
	temporaries stateless.Temporaries
}

// runStep is a step with its text.
type runStep struct {
	condition *condition
	sql       string
	args      []any
	rows      bool // the client needs the rows
	failure   *failure
}

// execute executes the steps. It returns an error if out does, and if ctx ends.
func (r *run) execute(ctx context.Context) error {
	r.outcomes, r.singly = make([]outcome, len(r.steps)), -1
	for i := 0; i < len(r.steps); i++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s := &r.steps[i]
		if s.condition != nil && !s.condition.holds(r.outcomes, !r.stream.inTransaction()) {
			continue
		}
		if s.condition != nil && s.condition.Type == "is_autocommit" { // this is how the serverless clients ask
			r.stream.tx.isToldOpen = false
		}
		r.stream.askForIndex(ctx, s.sql)
		r.temporaries.Add(s.sql, r.stream.conn.Transaction() == driver.TxOpen)
		answered, err := r.answerEnded(ctx, i)
		if err != nil {
			return err
		}
		if answered {
			continue
		}
		if r.temporaries.IsLost() && !sqltext.First(s.sql).Is("rollback", "pragma") { // clients clean up with these
			s.failure = temporaryFailure
		} else if i > r.singly && r.mayBegin() {
			if commit, ok := r.transactionAt(i); ok {
				hasEnded, err := r.atomic(ctx, i, commit)
				if err != nil {
					return err
				}
				if hasEnded {
					i = commit
					continue
				}
				r.singly = commit
			}
		}
		if err := r.single(ctx, i); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

var temporaryFailure = &failure{Code: "SQLITE_ABORT", Message: "the statement was not executed, because an earlier " +
	"error has left this request without its temporary object, so it could use a real one of that name"}

// mayBegin reports whether the next step can begin a transaction.
func (r *run) mayBegin() bool { return !r.undone && !r.stream.inTransaction() }

// setUndone records that the failure of a step has ended the transaction. If its outcome is unknown, no later request may
// report that it was rolled back.
func (r *run) setUndone(f *failure) {
	if r.undone = true; f.Code != codeUnknown && !r.stream.interactive {
		r.stream.tx.phase = aborted
	}
}

// single executes one step.
func (r *run) single(ctx context.Context, i int) error {
	s := &r.steps[i]
	if s.failure == nil {
		s.failure = checkSingle(s.sql)
	}
	if s.failure == nil {
		s.failure = r.checkClosing(i)
	}
	if s.failure != nil {
		return r.fail(i, s.failure)
	}
	if r.stream.conn.Transaction() == driver.TxNone {
		r.stream.journal.number = 0 // the statement may begin a transaction
	}
	if r.key != "" && !r.stream.resumed && r.stream.commits(s.sql) { // a repeated request would commit again
		return r.fail(i, &failure{Code: codeInput, Message: "with an Idempotency-Key, a transaction that ends in the same request must be " +
			"one batch of BEGIN, statements that each depend on the success of the one before, and COMMIT"})
	}
	if sqltext.ParseControl(s.sql) == sqltext.Commit {
		return r.commit(ctx, i)
	}
	return r.statement(ctx, i)
}

// statement executes a step that is not COMMIT.
func (r *run) statement(ctx context.Context, i int) error {
	s := &r.steps[i]
	request := driver.Request{SQL: s.sql, Args: s.args, ReadOnly: r.readOnly}
	if r.stream.conn.Transaction() == driver.TxNone { // in a transaction, the stream token prevents a repetition
		request.Key = r.keyOf(i)
	}
	if isReadOnlyBegin(s.sql) {
		request.SQL, request.ReadOnly = "BEGIN", true
	}
	defer r.noteTransaction(i, r.stream.conn.Transaction())
	results, err := r.stream.conn.Execute(ctx, request)
	r.stream.holdsLock.Store(r.stream.conn.TxInfo().HoldsLock)
	if driver.IsOutage(err) && r.stream.setUpAlone(s.sql) {
		return r.empty(i, i+1)
	}
	if err != nil {
		return r.refuse(i, err)
	}
	if err := r.result(i, results); err != nil {
		return errors.Join(err, results.Close())
	}
	succeeded := r.outcomes[i] == stepSucceeded
	if err := results.Close(); err != nil && succeeded {
		return err
	}
	return nil
}

// noteTransaction follows a step whose error may have ended the transaction.
func (r *run) noteTransaction(i int, before driver.TxState) {
	if before != driver.TxNone && r.outcomes[i] == stepFailed && r.failed.Code != codeUnknown && r.mayBegin() {
		r.stream.tx.phase = dropped
	}
}

// refuse sends the error of a statement that has no results.
func (r *run) refuse(i int, err error) error {
	failed := failureOf(err)
	if beginsTransaction(r.steps[i].sql) && (driver.IsOutage(err) || errors.Is(err, driver.ErrBusy)) && r.mayBegin() {
		r.stream.tx.unbegun = failed
	}
	return r.fail(i, failed)
}

// commit executes a COMMIT.
func (r *run) commit(ctx context.Context, i int) error {
	conn := r.stream.conn
	begun := conn.Transaction() != driver.TxNone
	if err := r.stream.commitOnce(ctx); err != nil {
		// In SQLite, a transaction stays open after its COMMIT has failed. Here it may have been rolled back.
		failed := failureOf(err)
		switch hasEnded := begun && conn.Transaction() == driver.TxNone; {
		case r.stream.lost != nil && failed.Code != codeUnknown, hasEnded && r.stream.resumed && isLoss(err):
			r.stream.tx.phase = ended
		case hasEnded:
			r.setUndone(failed)
		}
		return r.fail(i, failed)
	}
	return r.empty(i, i+1)
}

// checkSingle returns an error unless a text consists of one statement.
func checkSingle(sql string) *failure {
	if sqltext.Skip(sql) == "" {
		return &failure{Message: "the text contains no statement", Code: codeNoStatement}
	}
	if _, rest := sqltext.Split(sql); rest != "" {
		return &failure{Message: "the text contains more than one statement: send them separately, or as a sequence", Code: codeManyStatements}
	}
	return nil
}

// keyOf returns the key for the write of a step.
func (r *run) keyOf(step int) string {
	if r.key == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d", r.key, step)
}

// result sends the next one of the results as that of a step.
func (r *run) result(i int, results *driver.Results) error {
	rows := 0
	if results.NextResult() {
		r.stream.noteResult(r.steps[i].sql)
		err := r.out.begin(i, results.Columns())
		for err == nil && results.Next() {
			rows++
			if r.steps[i].rows {
				err = r.out.row(results.Row())
			}
		}
		if large, is := errors.AsType[*failure](err); is {
			return r.fail(i, large)
		}
		if err != nil {
			return err
		}
	}
	if err := results.Err(); err != nil {
		return r.fail(i, failureOf(err))
	}
	if results.Done().Wrote {
		r.stream.noteWrite()
	}
	r.outcomes[i] = stepSucceeded
	return r.out.end(rows, results.Done())
}

// fail sends the error of a step.
func (r *run) fail(i int, f *failure) error {
	r.outcomes[i], r.failed = stepFailed, f
	r.stream.noteFailure(f)
	r.temporaries.Fail(f.Code == classCodes[driver.ClassDenied], r.stream.conn.Transaction() == driver.TxOpen)
	return r.out.fail(i, f)
}

// empty sends the results of the steps from first up to, but not including, end, which return nothing.
func (r *run) empty(first, end int) error {
	for i := first; i < end; i++ {
		r.outcomes[i] = stepSucceeded
		if err := r.out.begin(i, nil); err != nil {
			return err
		}
		if err := r.out.end(0, driver.Done{}); err != nil {
			return err
		}
	}
	return nil
}
