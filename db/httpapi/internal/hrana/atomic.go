package hrana

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// The function batch() of libSQL clients sends a transaction as one batch:
//
//	BEGIN
//	statement    if the step before has succeeded
//	…
//	COMMIT       if the step before has succeeded
//	ROLLBACK     if COMMIT has not succeeded
//
// Either all statements take effect or none, so it is executed as one atomic request, which is one log entry. Unlike an
// interactive transaction, it does not block other writers while the client or another node is waiting, and it survives
// the loss of the leader. With an idempotency key, which needs one log entry, SAVEPOINT and its RELEASE are treated like BEGIN
// and COMMIT.

// transactionAt returns the step with the COMMIT of the transaction that begins at a step, if it has the form above.
func (r *run) transactionAt(begin int) (commit int, ok bool) {
	first := r.steps[begin].sql
	var nesting sqltext.Nesting
	if nesting.Add(first); !nesting.Open() || checkSingle(first) != nil || r.key == "" && !sqltext.ParseControl(first).Begins() {
		return 0, false
	}
	statements := 0
	for i := begin + 1; i < len(r.steps); i++ {
		s := &r.steps[i]
		if s.failure != nil || !s.condition.follows(begin, i-1) {
			return 0, false
		}
		_, _, savepoint := sqltext.ParseSavepoint(s.sql)
		switch control := sqltext.ParseControl(s.sql); {
		case checkSingle(s.sql) != nil:
			return 0, false
		case nesting.Commits(s.sql):
			return i, statements > 0
		case control != sqltext.NoControl, savepoint:
			return 0, false
		case !sqltext.SetsForeignKeys(s.sql):
			statements++
		}
	}
	return 0, false
}

// beginsTransaction reports whether a text may begin a transaction.
func beginsTransaction(sql string) bool { return sqltext.First(sql).Is("begin", "savepoint") }

// isReadOnlyBegin reports whether a text is BEGIN TRANSACTION READONLY, by which libSQL extends SQLite.
func isReadOnlyBegin(sql string) bool {
	s := sqltext.NewScanner(sqltext.Skip(sql))
	if !s.Take("begin") {
		return false
	}
	s.Take("transaction")
	return s.Take("readonly") && s.Rest() == ""
}

// atomic executes the steps of a transaction as one request. It returns false if they must be executed singly.
func (r *run) atomic(ctx context.Context, begin, commit int) (ended bool, err error) {
	request := driver.Request{Atomic: true, ReadOnly: isReadOnlyBegin(r.steps[begin].sql), Key: r.keyOf(begin)}
	var sent []int // the step of each statement
	for i := begin + 1; i < commit; i++ {
		s := &r.steps[i]
		if !sqltext.SetsForeignKeys(s.sql) { // in a transaction it has no effect
			request.Statements = append(request.Statements, driver.Statement{SQL: s.sql, Args: s.args})
			sent = append(sent, i)
		}
	}
	before := r.stream.conn.State()
	results, err := r.stream.conn.Execute(ctx, request)
	if err != nil {
		failed := new(driver.Error)
		if errors.As(err, &failed) && (failed.Class == driver.ClassSQL || failed.Class == driver.ClassDenied) && r.key == "" {
			// Nothing was changed. Executed singly, the steps before the failed one have results too. They must not
			// see the counters of this attempt.
			return false, r.stream.conn.SetState(before)
		}
		for _, s := range request.Statements {
			r.temporaries.Add(s.SQL, true)
		}
		step := sent[min(failed.Statement, len(sent)-1)]
		return true, errors.Join(r.failAt(begin, step, failureOf(err)), r.endFailed(step, commit, failed.Applied))
	}
	last, err := r.results(begin, commit, sent, results)
	if err == nil && r.outcomes[commit] != stepSucceeded {
		failed := new(driver.Error)
		err = r.endFailed(last, commit, errors.As(results.Err(), &failed) && failed.Applied)
	}
	return true, errors.Join(err, results.Close())
}

// endFailed ends a transaction after the error of a step. If only rows of its answer are missing, it is committed. The client
// must not take it for rolled back and execute it again, so the steps after the failed one succeed.
func (r *run) endFailed(failed, commit int, committed bool) error {
	if !committed {
		r.setUndone(r.failed)
		return nil
	}
	return r.empty(failed+1, commit+1)
}

// results sends the results of an atomic request, and returns the last step that has one. It ends at the first error, unless
// the request is committed and only the rows of a step have no room in the response.
func (r *run) results(begin, commit int, sent []int, results *driver.Results) (last int, err error) {
	next := begin
	for _, i := range sent {
		if err := r.empty(next, i); err != nil {
			return i, err
		}
		if err := r.result(i, results); err != nil {
			return i, err
		}
		for results.Next() { // the client does not receive these rows
		}
		if r.outcomes[i] == stepFailed && (results.Err() != nil || !results.Done().Wrote) {
			return i, nil
		}
		next = i + 1
	}
	return commit, r.empty(next, commit+1)
}

// failAt sends the results of a transaction in which one step has failed. Those of the steps before are empty, because
// the cluster does not keep them.
func (r *run) failAt(begin, failed int, f *failure) error {
	if err := r.empty(begin, failed); err != nil {
		return err
	}
	return r.fail(failed, f)
}
