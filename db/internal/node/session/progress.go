package session

import (
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// reportInterval is the time before the first report on a request, and between two reports.
const reportInterval = time.Second

// stepsUnit is the unit of the work of SQLite's virtual machine.
const stepsUnit = "steps"

// Stage describes the part of a request that is running. It is called concurrently with the request, and returns nil if
// there is nothing to report.
type Stage func() *sqlpb.Progress

// reporter sends the progress of a request to its client. A nil reporter belongs to a client that has not asked for it.
type reporter struct {
	session *Session
	request uint64

	mu    sync.Mutex // guards the fields below, and is held while a report is sent
	timer *time.Timer
	stage Stage
	ended bool
}

func (s *Session) startReporter(request uint64) *reporter {
	r := &reporter{session: s, request: request}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timer = time.AfterFunc(reportInterval, r.report)
	return r
}

func (r *reporter) report() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return
	}
	if r.stage != nil {
		if p := r.stage(); p != nil {
			p.Id = r.request
			r.session.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Progress{Progress: p}})
		}
	}
	r.timer.Reset(reportInterval)
}

// stop ends the reports. None follows the last frame of the request.
func (r *reporter) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	r.timer.Stop()
}

// swap sets the stage and returns the one before.
func (r *reporter) swap(stage Stage) (before Stage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, r.stage = r.stage, stage
	return before
}

// Enter begins a stage of the running request. leave returns to the one before.
func (s *Session) Enter(stage Stage) (leave func()) {
	r := s.reporter
	if r == nil {
		return func() {}
	}
	before := r.swap(stage)
	return func() { r.swap(before) }
}

// ShowTrial implements store.Author.
func (s *Session) ShowTrial(steps func() int64) (end func()) {
	return s.Enter(countedStage("trying on the leader", steps))
}

// ShowEntry implements store.Author.
func (s *Session) ShowEntry(steps int64) (end func()) {
	return s.Enter(s.server.entryStage("executing on all nodes", steps))
}

// entryStage returns the stage in which this node executes a long entry, which has about so many steps unless total is 0.
func (sv *Server) entryStage(name string, total int64) Stage {
	return func() *sqlpb.Progress {
		work, long := sv.cluster.LongEntry()
		if !long {
			return nil
		}
		if work.Checks {
			return &sqlpb.Progress{Stage: "the node checks a database for damage", Unit: stepsUnit, Done: work.Steps}
		}
		return &sqlpb.Progress{Stage: name, Unit: stepsUnit, Done: work.Steps, Total: total}
	}
}

// longWriteStage is the stage of a request whose long write all nodes execute, or that waits for a long entry.
func (s *Session) longWriteStage() *sqlpb.Progress {
	if w, exists := s.store.LongWrite(); exists && w.OnAllNodes && s.store.HoldsLock(s) {
		return &sqlpb.Progress{Stage: "executing on all nodes", Unit: stepsUnit, Done: w.Steps, Total: w.Total}
	}
	return s.server.entryStage("the node executes a long write", 0)()
}

// countedStage returns a stage whose steps are the growth of a counter. It reports nothing before the first step.
func countedStage(name string, steps func() int64) Stage {
	before := steps()
	return func() *sqlpb.Progress {
		done := steps() - before
		if done == 0 {
			return nil
		}
		return &sqlpb.Progress{Stage: name, Unit: stepsUnit, Done: done}
	}
}

// transactionStage returns the stage of a statement in a transaction. It runs on the writer if this node holds the write lock
// for it, and on a reader if it is a check in a read-only transaction.
func (e *execution) transactionStage() Stage {
	steps, job := e.session.engine.WriterSteps, e.job
	if _, reads := e.session.tx.(*readOnlyTx); reads && job != nil {
		return countedStage("checking", job.Steps.Load)
	}
	executing := countedStage("executing", steps)
	return func() *sqlpb.Progress {
		if e.session.store.TransactionOf(e.session) == nil {
			return nil
		}
		return executing()
	}
}
