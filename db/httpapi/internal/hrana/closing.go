package hrana

import (
	"iter"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Some clients close their stream together with a statement, although the program is in a transaction. That rolls the
// transaction back, and its next statements would commit alone on a new stream. Clients ignore the result of "close",
// so the statement itself must fail.

// closing describes what the end of a stream means for the statements of its last pipeline.
type closing struct {
	// abandons reports that the pipeline does not end a transaction that an earlier one has begun, and that may write.
	abandons bool
	// dropsSavepoint reports that the pipeline does not end the transaction of its SAVEPOINT, although that has writes,
	// or the client is one that asks for the state and so continues with the same connection.
	dropsSavepoint bool
	// last is the last request that executes statements, or nil if the stream stays open.
	last *request
	// report is the request before "close", or nil. Clients take its state for that of their next request.
	report *request
	// ends reports that the client for Rust commits or abandons its transaction with the pipeline, and failed that the
	// statement has certainly failed. The program then sends ROLLBACK, whose error would hide the first one, and
	// TypeORM would not recover. So the client gets a token despite "close", which it keeps only after an error of the
	// whole batch. The transaction itself must end: a program that sends no ROLLBACK would lose its later writes.
	ends, failed bool
}

func closingOf(s *stream, o outline) (c closing) {
	if !o.closes() {
		return c
	}
	for i, q := range o {
		if q.Type == "execute" || q.Type == "batch" || q.Type == "sequence" {
			c.last = &o[i]
		}
	}
	if len(o) > 1 {
		c.report = &o[len(o)-2]
	}
	isOfRust := len(o) == 3 && o[0].Type == "batch" && o[1].Type == "get_autocommit"
	c.ends = isOfRust && (s.inTransaction() || s.lost != nil) && o.onlyCommits()
	tx := s.conn.TxInfo()
	leaves, hasWrites := leavesSavepoint(tx.Nesting, o.statementsWith(s.sql))
	c.dropsSavepoint = leaves && (hasWrites || c.report != nil && c.report.Type == "get_autocommit")
	if !tx.Nesting.Open() || tx.ReadOnly {
		return c
	}
	for statement := range o.statementsWith(s.sql) {
		if sqltext.ParseControl(statement) == sqltext.Rollback || tx.Nesting.Commits(statement) {
			return c
		}
	}
	c.abandons = true
	c.ends = isOfRust
	return c
}

// leavesSavepoint reports whether statements leave a transaction open that SAVEPOINT has begun. The client for
// Rust does not know that it begins one. It keeps its stream after BEGIN, so other clients that close theirs after
// BEGIN want a rollback.
func leavesSavepoint(nesting sqltext.Nesting, statements iter.Seq[string]) (leaves, hasWrites bool) {
	var empty sqltext.Nesting // as it was before the first write
	for statement := range statements {
		wasOpen := nesting.Open()
		nesting.Add(statement)
		savepoint, _, _ := sqltext.ParseSavepoint(statement)
		if !wasOpen || savepoint.Verb == sqltext.RollbackTo && nesting == empty {
			empty, hasWrites = nesting, false
		} else if !sqltext.IsSelect(statement) {
			hasWrites = true
		}
	}
	_, leaves = nesting.Outermost()
	return leaves, hasWrites
}

// checkClosing returns the error of a step whose success would make the client continue a transaction that has ended.
func (r *run) checkClosing(i int) *failure {
	switch {
	case r.closing.abandons:
		return &failure{Code: codeInput, Message: "the client closes its stream with this statement, so the " +
			"transaction is rolled back: prepare the statements of a transaction after its BEGIN, and turn off a " +
			"cache of statements (in TypeORM with statementCacheSize: 0)"}
	case r.closing.dropsSavepoint && r.mayBegin() && sqltext.First(r.steps[i].sql).Is("savepoint"):
		r.stream.tx.unbegun = &failure{Code: codeInput, Message: "the client closes its stream before the RELEASE of " +
			"this savepoint, so its writes would be rolled back: send BEGIN first, or the RELEASE in the same request"}
		return r.stream.tx.unbegun
	case r.final && i == len(r.steps)-1 && r.mayBegin() && beginsTransaction(r.steps[i].sql):
		return &failure{Code: codeInput, Message: "the client closes its stream with this statement, so the " +
			"transaction would end at once, and its statements would commit singly: use transaction() or batch()"}
	}
	return nil
}
