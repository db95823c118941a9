package session

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
)

// Every node executes an entry after it is committed, and no client can cancel it then. An ordinary entry therefore has a
// small budget. All nodes roll it back if it exceeds the budget (engine.ErrHeavy). The leader then tries the script on a
// private view of its database, where it delays no other write and can be cancelled. If the trial succeeds, the leader
// proposes the script again with a budget based on the trial.

const (
	// maxHeavyAttempts is how often a script is tried. Other writes may change so many rows after a trial that its budget is
	// too small. The last attempt has an unlimited budget, so that only the settings sql.max_* bound it.
	maxHeavyAttempts = 3
	// largeDatabase is the size in bytes of a database for which changes of the schema are tried first.
	largeDatabase = 64 << 20
	// heavyTexts and heavyTextBytes bound the number and the length of the statements that a leader remembers as heavy.
	heavyTexts     = 512
	heavyTextBytes = 4 << 10
)

// heavyMemory contains statements that exceeded the budget of an ordinary entry.
type heavyMemory struct {
	mu    sync.Mutex                      // held while texts is replaced
	texts atomic.Pointer[map[string]bool] // nil until there is one
}

func (h *heavyMemory) has(text string) bool {
	texts := h.texts.Load()
	return texts != nil && (*texts)[text]
}

// set adds or removes a statement. It replaces the map, because has reads it without the lock.
func (h *heavyMemory) set(text string, heavy bool) {
	if len(text) > heavyTextBytes || h.has(text) == heavy {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	next := make(map[string]bool)
	if texts := h.texts.Load(); texts != nil && len(*texts) < heavyTexts {
		next = maps.Clone(*texts)
	}
	if next[text] = heavy; !heavy {
		delete(next, text)
	}
	h.texts.Store(&next)
}

// probablyHeavy reports whether a script is tried before its first proposal.
func (e *execution) probablyHeavy(script *commandpb.Script) bool {
	if e.request.Heavy || e.session.heavy {
		return true
	}
	for _, statement := range script.Statements {
		if engine.Expensive(statement.Sql) || e.server.heavy.has(statement.Sql) {
			return true
		}
		if sqltext.First(statement.Sql).Is("create", "alter", "drop", "reindex", "analyze") && e.server.engine.Size() >= largeDatabase {
			return true
		}
	}
	return false
}

// proposeScript executes a script as an entry of the log and returns its result.
func (e *execution) proposeScript(ctx context.Context, term raft.Term, c *commandpb.Command) (*engine.Result, *fault.Error) {
	script := c.GetScript()
	if !e.probablyHeavy(script) {
		result, waited, failed := e.server.store.ProposeChanges(ctx, term, c, e.server.engine.LightBytes())
		e.waited += waited
		switch {
		case failed != nil && failed.NoSpace: // for the largest ordinary script: the trial shows how much this one needs
		case failed != nil || !errors.Is(result.Err, engine.ErrHeavy):
			return result, failed
		default:
			e.session.heavy = true
			e.server.heavy.set(script.Statements[result.Statement].Sql, true)
		}
	}
	for attempt := 1; ; attempt++ {
		result, failed := e.proposeTried(ctx, term, c, attempt == maxHeavyAttempts)
		if failed != nil || !errors.Is(result.Err, engine.ErrHeavy) {
			return result, failed
		}
	}
}

// proposeTried tries a script and, if it succeeds, executes it as an entry with a budget of its own.
func (e *execution) proposeTried(ctx context.Context, term raft.Term, c *commandpb.Command, unlimited bool) (*engine.Result, *fault.Error) {
	began := time.Now()
	if !e.request.Repeated { // the trial finds the result of an earlier attempt
		if _, failed := e.server.disk.CheckSpace(c, 0); failed != nil {
			return nil, failed
		}
	}
	tried, failed := e.tryScript(ctx, c)
	switch {
	case failed != nil:
		return e.refuseScript(ctx, term, failed)
	case tried.Result.Repeated:
		return tried.Result, nil
	case tried.Result.Err != nil && !tried.Result.Partial:
		tried.Result.Index = 0 // no entry has this error
		return e.refuseScript(ctx, term, fault.FromEntry(tried.Result))
	}
	e.session.heavy = !tried.Light
	if tried.Light {
		for _, statement := range c.GetScript().Statements {
			e.server.heavy.set(statement.Sql, false)
		}
	}
	c.Budget = tried.Budget
	if unlimited {
		c.Budget = engine.UnlimitedBudget()
	}
	if _, has := ctx.Deadline(); !has {
		// All nodes now need as long as the trial.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, e.server.timeout+2*time.Since(began))
		defer cancel()
	}
	// Deleted rows may soon leave some space. Another trial would be a read that prevents this (Engine.Shrink).
	for since := time.Now(); ; {
		result, waited, failed := e.server.store.ProposeChanges(ctx, term, c, uint64(tried.Bytes))
		e.waited += waited
		if failed == nil || !failed.NoSpace || time.Since(since) > e.server.cluster.NoLeaderWait() {
			return result, failed
		}
		if !task.Sleep(ctx, cluster.RetryDelay) {
			return nil, failed
		}
	}
}

// tryScript executes a script on a private view while this node is the leader.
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
	c.Time, c.Seed = stamp, rand.Uint64()
	leading, cancel := sv.cluster.WhileLeads(ctx, sv.self.Node)
	defer cancel()
	tried, err := sv.engine.Try(leading, c)
	switch {
	case err == nil:
		return tried, nil
	case ctx.Err() != nil:
		return nil, fault.Ended(ctx)
	case leading.Err() != nil:
		return nil, sv.cluster.NotLeader()
	}
	return nil, fault.FromEngine(err)
}

// refuseScript returns the error of a script that was not proposed. If the request was sent before, an earlier attempt may
// have been executed; its result is then the answer.
func (e *execution) refuseScript(ctx context.Context, term raft.Term, failed *fault.Error) (*engine.Result, *fault.Error) {
	if !e.request.Repeated || e.request.Seq == 0 || e.done > 0 || failed.NotExecuted() || ctx.Err() != nil {
		return nil, failed
	}
	return e.resolveRepeated(ctx, term, failed)
}
