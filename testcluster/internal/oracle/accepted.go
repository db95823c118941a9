package oracle

import (
	"context"
	"fmt"
)

// exception is a difference from SQLite that the comparison accepts. Its text is the first cell of its row in docs/sql.md.
type exception string

const (
	// The model imitates these.
	foreignKeysOn  exception = "a new session"
	atomicRequest  exception = "an atomic request fails"
	pragmaInText   exception = "`PRAGMA foreign_keys` in an atomic request"
	rqliteFormat   exception = "a result in the format of rqlite"
	textInJSON     exception = "a string that is not UTF-8, over HTTP"
	wholeStatement exception = "a statement in a transaction fails unexpectedly"

	// The model adopts the values of the cluster, or they are not compared.
	countersAfterFailure exception = "counters after a failed request"
	countersWithVirtual  exception = "counters with virtual tables"
	laterError           exception = "a later statement of an SQL string does not compile"

	// The model rolls back its transaction too.
	cancelled          exception = "a request in a transaction is cancelled"
	virtualFails       exception = "`CREATE VIRTUAL TABLE` fails in a transaction"
	undoneAfterVirtual exception = "a part of a transaction is undone after `CREATE VIRTUAL TABLE`"
)

var exceptions = []exception{
	foreignKeysOn, atomicRequest, pragmaInText, rqliteFormat, textInJSON, countersAfterFailure, countersWithVirtual, laterError,
	cancelled, virtualFails, undoneAfterVirtual, wholeStatement,
}

// accept counts a use of an exception.
func (c *comparison) accept(e exception) { c.tally.accepted[e]++ }

// expect returns the answer that the door must give, if the model has given want and the door got.
func (c *comparison) expect(r request, got, want answer) (answer, error) {
	if r.isAtomic() && r.has("pragma foreign_keys") {
		c.accept(pragmaInText)
	}
	if r.isAtomic() && want.failure() != nil {
		c.accept(atomicRequest)
	}
	if c.route != viaDriver {
		c.accept(textInJSON)
		replaceInvalidBytes(want)
	}
	switch f := got.failure(); {
	case c.route.isRqlite():
		c.accept(rqliteFormat)
		return asRqlite(r, want)
	case f == nil || want.failure() == nil || mismatch(got, want) < 0:
	case r.has(endless):
		c.accept(cancelled)
		return got, nil
	case len(got) == 1 && f.code == codeName(1) && c.hasInvalidStatement(r):
		c.accept(laterError)
		return got, nil
	}
	return want, nil
}

// replaceInvalidBytes replaces each byte of a text that is not UTF-8 by U+FFFD.
func replaceInvalidBytes(a answer) {
	for _, r := range a {
		for _, row := range r.rows {
			for i, v := range row {
				if text, is := v.(string); is {
					row[i] = string([]rune(text))
				}
			}
		}
	}
}

// hasInvalidStatement reports whether a statement after the first one of a request does not compile.
func (c *comparison) hasInvalidStatement(r request) bool {
	for _, s := range r.statements[1:] {
		if c.model.execute(statement{"explain " + s.sql, s.args}).failure != nil {
			return true
		}
	}
	return false
}

// endsTransaction returns the exception by which the cluster may roll back a transaction in which a request has failed.
func (c *comparison) endsTransaction(r request) (_ exception, may bool) {
	switch {
	case r.has(endless):
		return cancelled, true
	case r.has("create virtual"):
		return virtualFails, true
	case c.createdVirtual && (r.isAtomic() || r.has("rollback to")):
		return undoneAfterVirtual, true
	}
	return "", false
}

// followRollback rolls back both transactions if the cluster has rolled back its own for an accepted reason after a failed request.
// If it continues the transaction, the comparison continues too.
func (c *comparison) followRollback(ctx context.Context, r request, got, want answer) (followed bool, err error) {
	reason, may := c.endsTransaction(r)
	if !may {
		return false, nil
	}
	c.tally.kinds[kind{c.route, string(reason)}]++
	refused := r.has("rollback to") && mismatch(got, want) >= 0 // the transaction is open, but may differ from that of the model
	if c.door.inTransaction() {
		probe, err := c.door.send(ctx, single("select 1"))
		if err != nil || probe.failure() == nil && !refused {
			return false, err
		}
		if _, err := must(ctx, c.door, single("rollback")); err != nil {
			return false, err
		}
	} else if !c.model.inTransaction() {
		return false, nil
	}
	if c.accept(reason); c.model.inTransaction() {
		c.model.must("rollback")
	}
	return true, nil
}

// adoptCounters gives the model the counters of the session.
func (c *comparison) adoptCounters(ctx context.Context) error {
	a, err := must(ctx, c.door, single("select last_insert_rowid(), changes(), total_changes()"))
	if err != nil {
		return fmt.Errorf("reading the counters: %w", err)
	}
	row := a[0].rows[0]
	c.model.setCounters(row[0].(int64), row[1].(int64), row[2].(int64))
	return nil
}

// sessionQueries returns queries for the state of the session. Only the driver has one that lasts for a whole script.
func (c *comparison) sessionQueries() []string {
	switch {
	case c.route != viaDriver:
		return nil
	case c.features == virtualTables:
		c.accept(countersWithVirtual)
		return []string{"pragma foreign_keys", "select last_insert_rowid()"}
	}
	return []string{"pragma foreign_keys", "select last_insert_rowid(), changes(), total_changes()"}
}
