package session

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Every node executes an entry after it is committed, and no client can cancel it then. An ordinary entry therefore has a
// small budget. All nodes roll it back if it exceeds the budget (engine.ErrHeavy). The leader then tries the script on a
// private view of its database, where it delays no other write and can be cancelled. If the trial succeeds, the leader
// proposes the script again with a budget based on the trial. A script whose trial takes long becomes a long write
// instead, see package longwrite.

const (
	// maxHeavyAttempts is how often a script is tried before execution version 5. Other writes may change so many rows
	// after a trial that its budget is too small. The last attempt has an unlimited budget, so that only the settings
	// sql.max_* bound it. That of a confined user has not, because no limit of time would apply to it.
	maxHeavyAttempts = 3
	// largeDatabase is the size in bytes of a database for which changes of the schema and scans of whole tables are
	// tried first.
	largeDatabase = 64 << 20
	// heavyTexts and heavyTextBytes bound the number and the length of the statements that a leader remembers in a textSet.
	heavyTexts     = 512
	heavyTextBytes = 4 << 10
)

// textKey is a statement in a database. The same text may be cheap in one database and expensive in another.
type textKey struct {
	database engine.DatabaseID
	text     string
}

// textKey returns the key of a text in the database of the request.
func (e *execution) textKey(text string) textKey { return textKey{e.session.database.ID, text} }

// textSet is a bounded set of statements. It is emptied when it is full.
type textSet struct {
	mu    sync.Mutex                       // held while texts is replaced
	texts atomic.Pointer[map[textKey]bool] // nil until there is one
}

func (h *textSet) has(key textKey) bool {
	texts := h.texts.Load()
	return texts != nil && (*texts)[key]
}

// set adds or removes a statement. It replaces the map, because has reads it without the lock.
func (h *textSet) set(key textKey, member bool) {
	if len(key.text) > heavyTextBytes || h.has(key) == member {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	next := make(map[textKey]bool)
	if texts := h.texts.Load(); texts != nil && len(*texts) < heavyTexts {
		next = maps.Clone(*texts)
	}
	if next[key] = member; !member {
		delete(next, key)
	}
	h.texts.Store(&next)
}

// probablyHeavy reports whether a script is tried before its first proposal.
func (e *execution) probablyHeavy(script *commandpb.Script) bool {
	if e.request.Heavy || e.session.heavy {
		return true
	}
	for _, statement := range script.Statements {
		if engine.Expensive(statement.Sql) || e.server.heavy.has(e.textKey(statement.Sql)) {
			return true
		}
		// Steps do not show the time that reading a large table from the disk takes, for which all writers would wait.
		if (e.scans || changesSchema(statement.Sql)) && e.session.engine.Size() >= largeDatabase && !e.isLightScan(statement.Sql) {
			return true
		}
	}
	return false
}

// isLightScan reports whether a trial has shown that a text scans only small tables.
func (e *execution) isLightScan(text string) bool {
	return e.scans && !changesSchema(text) && e.server.lightScans.has(e.scanKey(text))
}

// scanKey returns the key of a text in Server.lightScans. The values of a statement do not change which tables it scans.
func (e *execution) scanKey(text string) textKey {
	key := metric.Normalize(text)
	return e.textKey(key[:min(len(key), heavyTextBytes)])
}

// remember stores the result of a trial for the next scripts with these statements.
func (e *execution) remember(script *commandpb.Script, light bool) {
	e.session.heavy = !light
	for _, statement := range script.Statements {
		if light {
			e.server.heavy.set(e.textKey(statement.Sql), false)
		}
		if e.scans {
			e.server.lightScans.set(e.scanKey(statement.Sql), light)
		}
	}
}

// proposeScript executes a script as an entry of the log and returns its result.
func (e *execution) proposeScript(ctx context.Context, term raft.Term, c *commandpb.Command) (*engine.Result, *fault.Error) {
	script := c.GetScript()
	if !e.probablyHeavy(script) {
		result, waited, failed := e.session.store.ProposeChanges(ctx, term, c, e.session.engine.LightBytes())
		e.waited += waited
		switch {
		case failed != nil && failed.NoSpace: // for the largest ordinary script: the trial shows how much this one needs
		case failed != nil || !errors.Is(result.Err, engine.ErrHeavy):
			return result, failed
		default:
			e.session.heavy = true
			e.server.heavy.set(e.textKey(script.Statements[result.Statement].Sql), true)
		}
	}
	defer e.session.store.BeginJob()()
	for attempt := 1; ; attempt++ {
		isLast := attempt >= maxHeavyAttempts
		result, failed := e.proposeTried(ctx, term, c, isLast && !e.session.IsConfined())
		if failed != nil || !errors.Is(result.Err, engine.ErrHeavy) {
			return result, failed
		}
		if e.session.store.Rehearses() {
			return e.proposeLong(ctx, term, c)
		}
		if isLast {
			return e.refuseScript(ctx, term, fault.Busy("other writes have more than doubled the work of this request after each of its trials: run it in a transaction"))
		}
	}
}

// proposeTried tries a script and, if it succeeds, executes it as an entry with a budget of its own.
func (e *execution) proposeTried(ctx context.Context, term raft.Term, c *commandpb.Command, unlimited bool) (*engine.Result, *fault.Error) {
	if !e.request.Repeated { // the trial finds the result of an earlier attempt
		if _, failed := e.server.disk.CheckSpace(c, 0); failed != nil {
			return nil, failed
		}
	}
	tried, failed := e.tryScript(ctx, c)
	switch {
	case failed != nil:
		return e.refuseScript(ctx, term, failed)
	case tried == nil:
		return e.proposeLong(ctx, term, c)
	case tried.Result.Repeated:
		return tried.Result, nil
	case tried.Result.Err != nil && !tried.Result.Partial:
		return e.refuseTried(ctx, term, tried.Result)
	}
	e.remember(c.GetScript(), tried.Light)
	c.Budget = tried.Budget
	if unlimited {
		c.Budget = engine.UnlimitedBudget()
	}
	defer e.session.Enter(e.server.entryStage("executing on all nodes", tried.Result.Steps))()
	// Deleted rows may soon leave some space. Another trial would be a read that prevents this (Engine.Shrink).
	for since := time.Now(); ; {
		result, waited, failed := e.session.store.ProposeChanges(ctx, term, c, uint64(tried.Bytes))
		e.waited += waited
		if failed == nil || !failed.NoSpace || time.Since(since) > e.server.cluster.NoLeaderWait() {
			return result, failed
		}
		if !task.Sleep(ctx, cluster.RetryDelay) {
			return nil, failed
		}
	}
}

// proposeLong executes a script as a long write.
func (e *execution) proposeLong(
	ctx context.Context, term raft.Term, c *commandpb.Command,
) (*engine.Result, *fault.Error) {
	e.remember(c.GetScript(), false)
	result, waited, failed := e.session.store.ProposeLong(ctx, term, e.session, c)
	e.waited += waited
	switch {
	case failed != nil && failed.Class == sqlpb.Class_CLASS_OUTCOME_UNKNOWN:
		return nil, failed
	case failed != nil:
		return e.refuseScript(ctx, term, failed)
	case errors.Is(result.Err, engine.ErrHeavy):
		return e.refuseScript(ctx, term, fault.Busy("the database has changed during the long write"))
	case result.Index == 0 && !result.Repeated:
		return e.refuseTried(ctx, term, result)
	}
	return result, nil
}

// tryScript executes a script on a private view while this node is the leader. It returns no Trial for a long write.
func (e *execution) tryScript(ctx context.Context, c *commandpb.Command) (*engine.Trial, *fault.Error) {
	sv := e.server
	// The client receives the error of the trial, which must not be caused by missing entries.
	if failed := sv.cluster.CatchUpAll(ctx); failed != nil {
		return nil, failed
	}
	stamp, failed := sv.clock.Stamp()
	if failed != nil {
		return nil, failed
	}
	c.Time = stamp
	store.Randomize(c, e.session.engine.Execution())
	leading, cancel := sv.cluster.WhileLeads(ctx, sv.self.Node)
	defer cancel()
	tried, err := e.runTrial(leading, c)
	switch {
	case err == nil:
		return tried, nil
	case ctx.Err() != nil:
		return nil, fault.EndedIn(ctx, err)
	case leading.Err() != nil:
		return nil, sv.cluster.NotLeader()
	case errors.Is(err, model.ErrLong),
		errors.Is(err, engine.ErrTrialTimeout) && e.job.Brief && !e.job.Queued.Load() && !e.session.IsConfined():
		return nil, nil
	}
	return nil, fault.FromEngine(e.adviseLongJobs(err))
}

// runTrial calls Engine.Try. It returns as soon as ctx ends: discarding the pages of a large trial takes longer than clients
// and relaying nodes wait for the answer to a cancellation, and they would report an unknown outcome.
func (e *execution) runTrial(ctx context.Context, c *commandpb.Command) (*engine.Trial, error) {
	if e.job == nil {
		e.job = new(engine.Job)
	}
	e.job.Brief = e.session.store.Rehearses()
	defer e.session.Enter(countedStage("trying on the leader", e.job.Steps.Load))()
	var tried *engine.Trial
	done := make(chan error, 1)
	job := engine.WithJob(ctx, e.job)
	e.server.life.Go(func() {
		done <- e.session.RecoverPanic(func() (err error) {
			tried, err = e.session.engine.Try(job, c)
			return err
		})
	})
	select {
	case err := <-done:
		return tried, err
	case <-ctx.Done():
	}
	if e.job.Queued.Load() { // it has no pages, and its error tells what it has waited for
		err := <-done
		return tried, err
	}
	return nil, context.Cause(ctx)
}

// refuseTried is refuseScript for a script that has failed in its trial. It returns the failure as a result, so that the session
// gets the counters and pragmas that a failed entry would leave.
func (e *execution) refuseTried(ctx context.Context, term raft.Term, tried *engine.Result) (*engine.Result, *fault.Error) {
	tried.Index = 0 // no entry has this error
	cause := fault.FromEntry(tried)
	if earlier, failed := e.refuseScript(ctx, term, cause); failed != cause {
		return earlier, failed
	}
	tried.Index = cause.Index // of the entry that has abandoned earlier attempts, if there is one
	return tried, nil
}

// refuseScript returns the error of a script that was not proposed. If the request was sent before, an earlier attempt may
// have been executed; its result is then the answer.
func (e *execution) refuseScript(ctx context.Context, term raft.Term, failed *fault.Error) (*engine.Result, *fault.Error) {
	if !e.request.Repeated || e.request.Seq == 0 || e.done > 0 || failed.NotExecuted() || ctx.Err() != nil {
		return nil, failed
	}
	return e.resolveRepeated(ctx, term, failed)
}
