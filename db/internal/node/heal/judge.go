package heal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
)

const (
	// doubtWait is how long a doubt may hold up the applier. After that its database waits, and the node asks again.
	doubtWait = 2 * time.Second
	// DoubtInterval is the shortest time between two questions.
	DoubtInterval = 10 * time.Millisecond
	// proposalWait is the time after which a proposed verdict that is not in the log is proposed again.
	proposalWait = time.Second
)

// errRefuted is wrapped by the error of an entry that only a copy from another node gets this node past.
var errRefuted = errors.New("another node has executed the entry")

// JudgeConfig contains what a Judge depends on.
type JudgeConfig struct {
	Cluster   *cluster.Cluster
	Databases *engine.Set
	Endpoint  *transport.Endpoint
	History   *History
	Log       *slog.Logger
	// Propose appends a Verdict in a term, and does not wait for it.
	Propose func(context.Context, raft.Term, *commandpb.Command) *fault.Error
	Replica *replica.Replica
	Self    raft.ID
}

// Judge asks the other nodes about an entry that this one cannot execute (engine.DoubtError). Either one of them has
// executed it, and this node must heal, or the leader lets it fail. "Entries that fail" in db/internal/engine/DESIGN.md
// has the argument.
type Judge struct {
	JudgeConfig

	mu sync.Mutex
	// inquiries contains the newest one of each database.
	inquiries map[model.DatabaseID]inquiry
}

// inquiry is what a node has learned about an entry.
type inquiry struct {
	entry raft.EntryID
	// silent contains the witnesses without an answer.
	silent []raft.ID
	// executor is the node that has refuted the doubt, or 0.
	executor raft.ID
	// proposed is when this node has last proposed a verdict.
	proposed time.Time
}

// NewJudge returns a Judge. It starts no goroutine.
func NewJudge(c JudgeConfig) *Judge {
	return &Judge{JudgeConfig: c, inquiries: make(map[model.DatabaseID]inquiry)}
}

// Resolve returns nil if the applier can continue after a doubt, with the entry's result or without its database.
func (j *Judge) Resolve(ctx context.Context, doubt *engine.DoubtError) error {
	if doubt.Case == nil {
		return j.confirm(ctx, doubt)
	}
	if err := j.decide(ctx, doubt); doubt.Case.Database == model.DefaultID {
		return err
	}
	return nil
}

// confirm resolves a doubt of an execution version without verdicts.
func (j *Judge) confirm(ctx context.Context, doubt *engine.DoubtError) error {
	for range j.rounds(ctx) {
		voters := j.Replica.Status().Configuration.Voters
		switch answers := j.ask(ctx, voters, doubt); {
		case answers.with(verdict.Executed, voters) != nil:
			if j.Databases.Refute(doubt) {
				return nil
			}
			return doubt
		case answers.hasMajority(doubt.Extended, voters):
			j.Databases.Confirm(doubt)
			j.logFailure(doubt)
			return nil
		}
	}
	return doubt
}

// decide returns nil when a verdict on the entry is committed. Otherwise the error wraps errRefuted or
// verdict.ErrAwaited, and a named database has an outage.
func (j *Judge) decide(ctx context.Context, doubt *engine.DoubtError) error {
	for range j.rounds(ctx) {
		exists, isCommitted := j.Databases.Verdicts().Has(doubt.Index)
		switch {
		case isCommitted && !doubt.Case.IsFailure:
			j.logFailure(doubt)
			return nil
		case exists && !isCommitted:
		case j.inquire(ctx, doubt):
			j.History.contest(doubt.Index)
			j.Databases.Refute(doubt)
			return fmt.Errorf("%v; %w", doubt.Err, errRefuted)
		}
	}
	j.Databases.Postpone(doubt)
	return fmt.Errorf("%w: %s", verdict.ErrAwaited, j.describe(doubt).Text)
}

func (j *Judge) logFailure(doubt *engine.DoubtError) {
	j.Log.Warn("an entry has failed on a majority of the voters: the error is its result",
		"node", j.Self, "index", doubt.Index, "err", doubt.Err)
}

// rounds yields at growing intervals for doubtWait.
func (j *Judge) rounds(ctx context.Context) func(yield func() bool) {
	return func(yield func() bool) {
		began := time.Now()
		for yield() && time.Since(began) < j.Cluster.AnswerTimeout(doubtWait) {
			if !task.Sleep(ctx, max(DoubtInterval, time.Since(began)/4)) {
				return
			}
		}
	}
}

// inquire asks the witnesses once. As the leader, it proposes a verdict if their answers make it safe.
func (j *Judge) inquire(ctx context.Context, doubt *engine.DoubtError) (isRefuted bool) {
	in := j.inquiryOf(doubt.Case)
	if time.Since(in.proposed) < proposalWait {
		return false
	}
	// The status comes first: the answers hold for a verdict only if this node has led all the time.
	h := hearing{doubt: doubt, status: j.Replica.Status(), wasRefuted: in.executor != 0}
	h.witnesses = j.witnesses(doubt.Index, h.status.Configuration)
	h.answers = j.ask(ctx, h.witnesses, doubt)
	in.silent = h.silent()
	executor := h.executor()
	if executor != 0 {
		in.executor = executor
		if h.status.Role == raft.Leader && h.status.Configuration.Voter(executor) {
			j.handOver(ctx, executor) // each retry of the client might fail here again, and cost another copy
		}
	} else if h.permitsVerdict() {
		in.proposed = time.Now()
		if failed := j.Propose(ctx, h.status.Term, doubt.Case.Verdict()); failed != nil {
			j.Log.Warn("cannot propose the verdict on an entry", "node", j.Self, "index", doubt.Index, "err", failed)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.inquiries[doubt.Case.Database] = in
	return executor != 0
}

// handOver gives the leadership to a voter, or to any if to is 0.
func (j *Judge) handOver(ctx context.Context, to raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, j.Cluster.AnswerTimeout(doubtWait))
	defer cancel()
	if err := j.Replica.Transfer(ctx, to); err != nil {
		j.Log.Warn("cannot hand over the leadership after a failed entry", "node", j.Self, "peer", to, "err", err)
	}
}

func (j *Judge) inquiryOf(c *verdict.Case) inquiry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if in := j.inquiries[c.Database]; in.entry == c.Entry {
		return in
	}
	return inquiry{entry: c.Entry}
}

// witnesses returns the members that may have led since an entry.
func (j *Judge) witnesses(entry raft.Index, newest raft.Configuration) []raft.ID {
	applied := j.Databases.Default().State()
	return slices.DeleteFunc(slices.Clone(newest.Members()), func(id raft.ID) bool {
		votedSince := func(m system.Member) bool { return m.ID == id && m.Voted >= entry }
		return !newest.Voter(id) && !applied.Base.Configuration.Voter(id) && !slices.ContainsFunc(applied.Members, votedSince)
	})
}

// withExecutors adds the nodes that have refuted a doubt to the donors of a copy. They may no longer be voters.
func (j *Judge) withExecutors(donors []raft.ID) []raft.ID {
	for _, doubt := range j.Databases.Doubts() {
		if id := j.inquiryOf(doubt.Case).executor; id != 0 && !slices.Contains(donors, id) {
			donors = append(donors, id)
		}
	}
	return donors
}

// DoubtIn returns the doubt that keeps a database from continuing, or nil.
func (j *Judge) DoubtIn(id model.DatabaseID) *engine.DoubtError {
	for _, doubt := range j.Databases.Doubts() {
		if doubt.Case.Database == id {
			return doubt
		}
	}
	return nil
}

// ask returns what some nodes have at an entry. It waits a short time for each connected one to try the entry, even if
// a majority has answered, because a write that any voter can execute should succeed.
func (j *Judge) ask(ctx context.Context, nodes []raft.ID, doubt *engine.DoubtError) testimony {
	index := doubt.Index
	ctx, cancel := context.WithTimeout(ctx, j.Cluster.AnswerTimeout(doubtWait/4))
	defer cancel()
	results := task.InParallel(nodes, func(id raft.ID) (s Statement) {
		if id == j.Self {
			return j.Testify(index)
		}
		for j.Endpoint.Connected(id) {
			if failed := j.Cluster.Stream(ctx, id, s.add, "doubt", fmt.Sprint(index)); failed != nil {
				s = Statement{} // an error is no answer
			}
			if s.result != nil || s.missed != nil || !task.Sleep(ctx, DoubtInterval) {
				break
			}
		}
		return s
	})
	answers := make(testimony)
	for i, s := range results {
		if s.result != nil {
			answers[nodes[i]] = s.result.Code
		} else if doubt.Case != nil && slices.Contains(s.missed, missedIn(doubt.Case.Database)) {
			answers[nodes[i]] = verdict.Missed
		}
	}
	return answers
}

// Testify answers the question of a peer about an entry.
func (j *Judge) Testify(index raft.Index) (s Statement) {
	code, known := j.Databases.DoubtAt(index)
	switch {
	case j.Databases.Quarantined() != nil:
		return s
	case !known:
		for _, id := range j.Databases.Missed(index) {
			s.missed = append(s.missed, missedIn(id))
		}
		return s
	case code == verdict.Executed: // and the peer asks because it cannot
		j.History.contest(index)
	}
	return Statement{result: &resultRow{code}}
}
