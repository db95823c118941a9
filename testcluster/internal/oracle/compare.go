package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// difference is a result of the cluster that SQLite does not have.
type difference struct {
	subject string // what differs; a reduced script must differ in the same subject
	detail  string
}

func (d *difference) Error() string { return d.subject + ": " + d.detail }

// compareAnswers returns a *difference unless two answers to a request are equal.
func compareAnswers(subject string, r request, got, want answer) error {
	at := mismatch(got, want)
	switch {
	case at < 0:
		return nil
	case len(got) == len(r.statements) && len(want) == len(got):
		return &difference{subject, fmt.Sprintf("%v\n    rsqld:  %v\n    SQLite: %v", r.statements[at], got[at], want[at])}
	}
	return &difference{subject, fmt.Sprintf("%v\n    rsqld:  %v\n    SQLite: %v", r, got, want)}
}

// comparison is a run of a script on the cluster and on the model.
type comparison struct {
	options
	database *database
	door     door
	model    *model
	others   *noise
	tally    *tally
	// createdVirtual reports that the open transaction has executed CREATE VIRTUAL TABLE.
	createdVirtual bool
	// concurrent reports that the open transaction is a concurrent one.
	concurrent bool
}

// compare runs a script on a database that configure has emptied up to the log index start. It returns the first *difference, or
// another error that has ended the run.
func (db *database) compare(ctx context.Context, s script, start uint64, t *tally) (err error) {
	db.steady.RLock()
	defer db.steady.RUnlock()
	run := &comparison{options: s.options, database: db, tally: t, others: &noise{connector: db.connectors[s.node]}}
	if run.model, err = openModel(commonTables + "; pragma foreign_keys=1"); err != nil {
		return err
	}
	defer func() { err = errors.Join(run.model.close(), err) }()
	run.accept(foreignKeysOn)
	if run.door, err = db.open(ctx, s.route, s.node); err != nil {
		return err
	}
	if err := errors.Join(run.all(ctx, s), run.door.close(ctx), run.others.close()); err != nil {
		return err
	}
	if run.model.inTransaction() {
		run.model.must("rollback")
	}
	if err := run.compareReplicas(ctx); err != nil || !s.feed {
		return err
	}
	return run.compareFeed(ctx, start)
}

// all sends the requests of a script, and compares the states after the schema and after each other request.
func (c *comparison) all(ctx context.Context, s script) error {
	c.model.setCounters(0, 0, 0)
	for _, r := range s.schema {
		if err := c.step(ctx, r, false, c.model.run(r)); err != nil {
			return err
		}
	}
	if err := c.compareState(ctx); err != nil {
		return err
	}
	for i, r := range s.requests {
		if err := c.next(ctx, r); err != nil {
			return fmt.Errorf("request %d after the schema: %w", i+1, err)
		}
	}
	return nil
}

func (c *comparison) next(ctx context.Context, r request) error {
	within := c.model.inTransaction()
	if r.needsTransaction && !within {
		return nil
	}
	if err := c.disturb(ctx, r, within); err != nil {
		return err
	}
	written := c.model.written
	undone := c.model.undone
	want := c.model.run(r)
	c.tally.count(c.options, r, within, want.failure() != nil && c.model.written > written)
	if c.model.undone > undone {
		c.accept(wholeStatement)
	}
	if err := c.step(ctx, r, within, want); err != nil {
		return err
	}
	// The queries for the state are so many that a concurrent transaction would keep the lock, and no longer repeat its statements.
	if c.concurrent = c.model.inTransaction() && (c.concurrent || !within && r.has(beginConcurrent)); c.concurrent {
		c.tally.kinds[kind{c.route, beginConcurrent}]++
		return nil
	}
	return c.compareState(ctx)
}

// disturb restarts a node and starts other writers before a request, as far as the script asks for that.
func (c *comparison) disturb(ctx context.Context, r request, within bool) error {
	if !within {
		if err := c.allowRestarts(ctx, r.restart); err != nil {
			return err
		}
	}
	if !c.database.leads(c.node) {
		c.tally.atFollowers++
	}
	if c.noise && !within {
		return c.others.write(ctx)
	}
	return nil
}

// allowRestarts lets the restarts of other scripts happen now. Unless node is 0, it also restarts this node.
func (c *comparison) allowRestarts(ctx context.Context, node int) error {
	if err := c.others.wait(); err != nil {
		return err
	}
	steady := &c.database.steady
	steady.RUnlock()
	defer steady.RLock()
	if node == 0 {
		return nil
	}
	steady.Lock()
	defer steady.Unlock()
	c.tally.restarts++
	return c.database.restart(ctx, node)
}

// step sends a request to which the model has answered want, and compares the answers. within reports whether a
// transaction was open before.
func (c *comparison) step(ctx context.Context, r request, within bool, want answer) error {
	got, err := c.door.send(ctx, r)
	if err != nil {
		return err
	}
	c.createdVirtual = within && (c.createdVirtual || r.has("create virtual"))
	rolledBack := false
	if within && got.failure() != nil {
		if rolledBack, err = c.followRollback(ctx, r, got, want); err != nil {
			return err
		}
	}
	if !rolledBack {
		if err := c.compare("answer", r, got, want); err != nil {
			return err
		}
	}
	if open := c.model.inTransaction(); open != c.door.inTransaction() {
		return &difference{"transaction", fmt.Sprintf("it is open in SQLite: %t, in rsqld: %t, after %v", open, !open, got)}
	}
	if got.failure() != nil && c.route == viaDriver {
		c.accept(countersAfterFailure)
		return c.adoptCounters(ctx)
	}
	return nil
}

func (c *comparison) compare(subject string, r request, got, want answer) error {
	want, err := c.expect(r, got, want)
	if err != nil {
		return err
	}
	return compareAnswers(subject, r, got, want)
}

// compareState reads the session and the database through the door.
func (c *comparison) compareState(ctx context.Context) error {
	groupings := c.route.groupings()
	r := newRequest(groupings[len(groupings)-1], append(c.sessionQueries(), c.model.contentQueries()...)...)
	got, err := c.door.send(ctx, r)
	if err != nil {
		return err
	}
	return c.compare("state", r, got, c.model.run(r))
}

// compareReplicas reads the database of each node.
func (c *comparison) compareReplicas(ctx context.Context) error {
	r := newRequest(untilError, c.model.contentQueries()...)
	want := append(answer{{rows: [][]any{{c.others.acknowledged}}}}, c.model.run(r)...)
	r.statements = slices.Insert(r.statements, 0, statement{sql: "select count(*) from noise"})
	for node := 1; node <= nodes; node++ {
		got, err := c.database.read(ctx, node, r)
		if err == nil {
			err = compareAnswers("replica", r, got, want)
		}
		if err != nil {
			return fmt.Errorf("node %d: %w", node, err)
		}
	}
	return nil
}
