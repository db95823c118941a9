package txn_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/conflict"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/usage"
)

// kind is the way in which a transaction has begun.
type kind string

const (
	concurrent kind = "begin concurrent"
	// bySetting is concurrent because of the setting sql.transactions, so its ids follow the commits.
	bySetting kind = "begin"
	exclusive kind = "begin exclusive"
)

// client has one transaction of a leader. Each method makes the calls that package store makes for a request, checks
// the promises of package txn, and returns a line for the trace.
type client struct {
	*txn.Transaction
	l       *leader
	history history
	counts  usage.Executions
	// firstCommit is the number of commits before the transaction, and firstEvent that of the events.
	firstCommit, firstEvent int
	// ownEvents counts the events of the client.
	ownEvents   int
	hasSeenDrop bool
	// hasChanged reports that a statement has changed rows, so that later results may be provisional.
	hasChanged bool
	// lastRows is the label of the last statement if that has returned rows, and lastEvent is its event.
	lastRows  txn.Label
	lastEvent int
	// lastOnView reports that those rows came from a view.
	lastOnView bool
	// displacing is the result of Displacing that the trace has shown.
	displacing txn.Label
}

// request contains the options of a call.
type request struct {
	// isFinal refuses provisional results, as for a client of the rqlite API.
	isFinal bool
	// takesTurns is Label.HasConflicted.
	takesTurns bool
	// fault happens at the execution with the number faultAt, which counts from 1 and includes replays.
	fault   fault
	faultAt int
}

// fault is an interrupt of a running call.
type fault string

const (
	cancel  fault = "cancel"  // the client's context ends
	preempt fault = "preempt" // the applier needs the writer
	kill    fault = "kill"    // the session ends
)

var errKilled = errors.New("it was killed")

func (l *leader) begin(k kind) *client {
	c := &client{l: l, firstCommit: len(l.commits), firstEvent: l.events}
	first := txn.StepOptions{UnixNano: time.Now().UnixNano(), Key: model.RandomKey{1, l.seeds.Uint64()}}
	if k == exclusive {
		var err error
		c.Transaction, err = l.Begin(session, first)
		l.check(err)
	} else {
		c.Transaction = l.BeginConcurrent(session, first)
	}
	c.CountIn(&c.counts)
	if k == bySetting {
		c.OrderIDs()
	}
	l.clients = slices.DeleteFunc(l.clients, func(c *client) bool { return c.Err() != nil })
	l.clients = append(l.clients, c)
	return c
}

// call runs f with the fault of a request.
func (c *client) call(r request, f func(context.Context)) {
	ctx, cancelCall := context.WithCancel(c.l.t.Context())
	defer cancelCall()
	executions, isKilled := 0, false
	c.l.AtExecution(func() {
		executions++
		if executions != r.faultAt {
			return
		}
		switch r.fault {
		case cancel:
			cancelCall()
		case preempt:
			c.Preempt()
		case kill:
			c.BeginKill(errKilled)
			isKilled = true
		}
		time.Sleep(time.Nanosecond) // virtual time passes only after another goroutine has interrupted SQLite
	})
	defer c.l.AtExecution(nil)
	c.counts = usage.Executions{}
	c.l.await(func() { f(ctx) })
	if isKilled && c.Err() == nil {
		c.l.report("cleanup", "a killed transaction continues")
	}
	synctest.Wait()
}

// run executes a statement.
func (c *client) run(sql string, r request) string {
	l := c.l
	l.texts = append(l.texts, sql)
	label := txn.Label{
		Text: uint64(len(l.texts)), Inserts: strings.HasPrefix(sql, "insert"), HasConflicted: r.takesTurns,
	}
	mustWait := l.holder() != nil && l.holder() != c
	isUnlocked := c.WantsView(sql)
	c.SetRequest(txn.Request{Label: label, Provisional: !r.isFinal, IsUnlocked: isUnlocked})
	var result txn.StepResult
	err := txn.ErrNeedsLock
	c.call(r, func(ctx context.Context) {
		options := txn.StepOptions{UnixNano: time.Now().UnixNano(), Seed: l.seeds.Uint64()}
		if isUnlocked {
			result, _, err = c.Run(ctx, options, sql, new(model.Arguments))
		}
		if errors.Is(err, txn.ErrNeedsLock) && !mustWait {
			result, _, err = c.Run(ctx, options, sql, new(model.Arguments))
		}
	})
	if mustWait && errors.Is(err, txn.ErrNeedsLock) {
		return "waits for the lock"
	}
	c.checkProgress()
	l.events++
	c.ownEvents++
	c.lastRows = txn.Label{}
	if errors.Is(err, model.ErrTransactionOver) || errors.Is(err, context.Canceled) {
		return c.describe(c.failure(err, r))
	}
	if err != nil && !model.Deterministic(err) {
		l.t.Fatalf("%s: %v", sql, err)
	}
	e := executed{sql: sql, code: model.SQLiteCode(err), changed: result.RowsAffected}
	if result.Rows != nil {
		var rows rowCollector
		l.check(errors.Join(result.Rows.Each(rows.Row), result.Rows.Close()))
		e.rows = l.format(rows.packed, len(result.Columns))
		c.lastRows = label
		c.lastEvent = l.events
		c.lastOnView = txn.IsOnView(c.Transaction)
	}
	c.history = append(c.history, e)
	line := c.describe(e.outcome(result, err))
	c.disclose(result, err, r)
	return line
}

// disclose records a result that is not provisional, if the client would get it without waiting.
func (c *client) disclose(result txn.StepResult, err error, r request) {
	c.hasChanged = c.hasChanged || result.RowsAffected > 0
	isProvisional := !r.isFinal && err == nil && c.hasChanged && (!result.Wrote || result.RowsAffected > 0)
	if isProvisional && !c.KeepsLock() {
		return
	}
	if !c.IsValidated() {
		c.l.report("validation", fmt.Sprintf("the last result of %v is final, but not validated", c.history))
	}
	if c.IsCommitted() {
		c.observe()
	}
}

// observe records that the client may act on its results so far.
func (c *client) observe() {
	o := observation{history: slices.Clone(c.history), first: c.firstCommit, last: len(c.l.commits)}
	c.l.observations = append(c.l.observations, o)
}

// commit ends the transaction and proposes its entry.
func (c *client) commit(r request) string {
	var steps *commandpb.Transaction
	var err error
	keptLock := c.KeepsLock()
	c.call(r, func(ctx context.Context) { steps, err = c.Finish(ctx) })
	c.checkProgress()
	if keptLock && errors.Is(err, txn.ErrConflict) {
		c.l.report("lock", fmt.Sprintf("the commit of %v has a conflict under the lock", c.history))
	}
	if err != nil && c.Err() == nil { // a deferred foreign key is violated
		return c.describe(err.Error())
	}
	if err != nil {
		return c.describe(c.failure(err, r))
	}
	if steps != nil {
		p := c.l.propose(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}}, c.IsLarge())
		p.history = c.history
	}
	return c.describe("ok")
}

// rollback ends the transaction, and confirms its results.
func (c *client) rollback(r request) string {
	var err error
	c.call(r, func(ctx context.Context) {
		if !c.IsValidated() {
			err = c.Validate(ctx)
		}
	})
	c.checkProgress()
	c.Kill(context.Canceled)
	if err == nil {
		c.l.await(func() { err = c.AwaitEntries(c.l.t.Context()) })
	}
	if err != nil {
		return c.describe(c.failure(err, r))
	}
	c.observe()
	return c.describe("ok")
}

// checkProgress checks that a result which was outdated from the start has caused no conflict. A retry would get
// another such result, and so might never commit.
func (c *client) checkProgress() {
	isUndisturbed := c.lastRows != txn.Label{} && c.lastEvent == c.l.events
	if isUndisturbed && c.Conflicting() == c.lastRows && !c.isOvertakenByOwnTrigger() {
		c.l.report("progress", fmt.Sprintf("the last result of %v was outdated from the start", c.history))
	}
}

// isOvertakenByOwnTrigger reports whether the conflict is the needless one that doc.go admits: a view has reserved an id
// in the table counted, where a trigger of the same transaction has rows that the insert of another writer has moved.
func (c *client) isOvertakenByOwnTrigger() bool {
	found, _ := errors.AsType[*conflict.Conflict](c.Err())
	if !c.lastOnView || found.Subject != `the largest id of the table "counted"` {
		return false
	}
	fires := func(e executed) bool { return e.code == 0 && strings.HasPrefix(e.sql, "insert into fires ") }
	inserts := func(e executed) bool { return fires(e) || strings.HasPrefix(e.sql, "insert into counted(") }
	others := slices.Concat(c.l.commits[c.firstCommit:]...)
	for _, p := range c.l.pending {
		others = append(others, p.history...)
	}
	return slices.ContainsFunc(c.history, fires) && slices.ContainsFunc(others, inserts)
}

// failure checks that an error has a cause, and returns it for the trace.
func (c *client) failure(err error, r request) string {
	var hasCause bool
	switch {
	case errors.Is(err, txn.ErrConflict):
		hasCause = c.l.events-c.firstEvent > c.ownEvents
	case errors.Is(err, txn.ErrOvertaken):
		hasCause = c.hasSeenDrop || slices.ContainsFunc(c.l.pending, func(p *proposal) bool { return p.followsDrop })
	case errors.Is(err, context.Canceled):
		hasCause = r.fault == cancel
	case errors.Is(err, errKilled):
		hasCause = r.fault == kill
	}
	if !hasCause {
		c.l.report("errors", fmt.Sprintf("nothing explains the error %q after %v", err, c.history))
	}
	text := strings.TrimPrefix(err.Error(), model.ErrTransactionOver.Error()+": ")
	text = strings.Replace(text, txn.ErrConflict.Error(), "conflict", 1)
	if blamed := c.Conflicting(); blamed != (txn.Label{}) && errors.Is(err, txn.ErrConflict) {
		text += ", blames " + c.l.texts[blamed.Text-1]
	}
	return text
}

// describe adds to an outcome how the call has got it.
func (c *client) describe(outcome string) string {
	var notes []string
	note := func(holds bool, format string, args ...any) {
		if holds {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	reads, writes := c.counts.Reads.Executed.Load(), c.counts.Writes.Executed.Load()
	note(reads > 0, "reads=%d", reads)
	note(writes > 0, "writes=%d", writes)
	misses := c.counts.ViewMisses.Load()
	note(misses > 0, "misses=%d", misses)
	isOpen := c.Err() == nil
	note(txn.IsOnView(c.Transaction), "view")
	note(isOpen && !c.IsValidated(), "shortcut")
	note(isOpen && c.KeepsLock(), "keeps-lock")
	note(isOpen && c.IsLarge(), "large")
	if l := c.Displacing(); l != c.displacing {
		c.displacing = l
		note(true, "displaces")
	}
	if !isOpen && txn.IsOnView(c.Transaction) {
		c.l.report("cleanup", "an ended transaction has a view")
	}
	c.l.checkIdle()
	if len(notes) == 0 {
		return outcome
	}
	return fmt.Sprintf("%s  (%s)", outcome, strings.Join(notes, " "))
}
