package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// targetTimeout limits the time in which the target of a transfer has to report its state.
	targetTimeout = time.Second
	// candidateTimeout limits the time for which writes wait for a target that is still syncing its own vote.
	candidateTimeout = 2 * time.Second
)

// transfer implements the verb that transfers the leadership. A transfer to the leader succeeds without an effect: the
// target may have been elected after the client chose it, or the client may repeat a request whose answer was lost.
func (c *caller) transfer(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	ad := c.admin
	requested, failed := ad.requestedLeader(args)
	if failed != nil {
		return nil, failed
	}
	if requested == ad.self.Node {
		return ad.memberTable(requested), nil
	}
	ctx, cancel := ad.cluster.Bounded(ctx)
	defer cancel()
	target, failed := ad.members.TransferTarget(ctx, requested)
	if failed != nil {
		return nil, failed
	}
	target, failed = ad.answeringTarget(ctx, target)
	if failed != nil {
		return nil, failed
	}
	if failed := ad.handOver(ctx, target); failed != nil {
		return nil, failed
	}
	return ad.electionResult(ctx, requested, ad.self.Node, term)
}

// transferred returns the answer to a transfer whose leader was replaced before it answered.
func (c *caller) transferred(
	ctx context.Context, request *sqlpb.Control, former raft.ID, term raft.Term,
) (*sqlpb.ServerFrame, *fault.Error) {
	requested, failed := c.admin.requestedLeader(wire.ControlArgs(request))
	if failed != nil {
		return nil, failed
	}
	ctx, cancel := c.admin.cluster.Bounded(ctx)
	defer cancel()
	table, failed := c.admin.electionResult(ctx, requested, former, term)
	if failed != nil {
		return nil, failed
	}
	return c.session.Answer(request.Id)(table, nil), nil
}

// requestedLeader returns the member that the arguments of a transfer name, or 0.
func (ad *Admin) requestedLeader(args []string) (raft.ID, *fault.Error) {
	if len(args) == 0 {
		return 0, nil
	}
	return ad.cluster.ParseMember(args[0])
}

// answeringTarget returns target if it answers, or for 0 the most up-to-date voter that does. The request to take over
// cannot be withdrawn, so a node that is paused or cut off must not find it later.
func (ad *Admin) answeringTarget(ctx context.Context, target raft.ID) (raft.ID, *fault.Error) {
	status := ad.replica.Status()
	candidates := slices.DeleteFunc(slices.Clone(status.Peers), func(p raft.PeerStatus) bool {
		return !slices.Contains(status.Configuration.Voters, p.ID) || p.ID != target && (target != 0 || !p.Alive)
	})
	if len(candidates) == 0 {
		return target, nil // Replica.Transfer names the reason
	}
	slices.SortStableFunc(candidates, func(a, b raft.PeerStatus) int { return cmp.Compare(b.Match, a.Match) })
	for _, p := range candidates {
		if ad.targetState(ctx, p.ID) != nil {
			return p.ID, nil
		}
	}
	return 0, fault.Busy(fmt.Sprintf("%s does not answer, and %s remains the leader",
		ad.cluster.MemberName(candidates[0].ID), ad.cluster.MemberName(ad.self.Node)))
}

// targetState returns the state of the target of a transfer, or nil if it does not answer.
func (ad *Admin) targetState(ctx context.Context, target raft.ID) *control.State {
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(targetTimeout))
	defer cancel()
	return ad.cluster.QueryState(ctx, target)
}

// handOver asks target to take over, and returns nil if an election has begun. Writes wait meanwhile, because the
// target loses the election if it lacks an entry.
func (ad *Admin) handOver(ctx context.Context, target raft.ID) *fault.Error {
	release, failed := ad.stores.Quiesce(ctx)
	if failed != nil {
		return failed
	}
	defer release()
	_, term, deposed := ad.replica.Leader()
	if err := ad.replica.Transfer(ctx, target); !errors.Is(err, replica.ErrTransferFailed) {
		return ad.transferError(ctx, err)
	}
	// Raft waits for one election timeout, but a candidate is silent until its disk has synced its vote.
	state := ad.targetState(ctx, target)
	name, self := ad.cluster.MemberName(target), ad.cluster.MemberName(ad.self.Node)
	switch {
	case task.IsClosed(deposed):
		return nil
	case state == nil:
		return transferUnknown(fmt.Sprintf("%s has stopped answering, and %s is still the leader", name, self))
	case raft.Term(state.Term) <= term:
		return fault.Busy(fmt.Sprintf("%s lags or cannot lead now, and %s remains the leader", name, self))
	}
	if woken, _ := task.Pause(ctx, ad.cluster.AnswerTimeout(candidateTimeout), deposed); !woken {
		return transferUnknown(fmt.Sprintf("%s has not finished its election, and %s is still the leader", name, self))
	}
	return nil
}

// electionResult waits for the leader that follows former, the leader of term, and returns its row if it is the
// requested one. If none was requested, it may be any other node.
func (ad *Admin) electionResult(
	ctx context.Context, requested, former raft.ID, term raft.Term,
) (*session.Table, *fault.Error) {
	leader := ad.leaderAfter(ctx, term)
	if leader == 0 {
		return nil, transferUnknown("no new leader is known yet")
	}
	if leader == requested || requested == 0 && leader != former {
		return ad.memberTable(leader), nil
	}
	failed := fault.Busy(fmt.Sprintf("%s has won the election instead, and is the leader", ad.cluster.MemberName(leader)))
	failed.Unchanged = false
	return nil, failed
}

// leaderAfter waits for the leader of a later term, and returns 0 if ctx ends first. A quorum must confirm it, because
// with slow disks the next election may have begun before a candidate learns that it has won.
func (ad *Admin) leaderAfter(ctx context.Context, term raft.Term) raft.ID {
	for {
		leader, now, changed := ad.replica.Leader()
		if leader != 0 && now > term {
			if _, err := ad.replica.ReadIndex(ctx); err == nil && !task.IsClosed(changed) {
				return leader
			}
		}
		if _, failed := task.Pause(ctx, cluster.RetryDelay, changed); failed != nil {
			return 0
		}
	}
}

// transferError converts the result of Replica.Transfer.
func (ad *Admin) transferError(ctx context.Context, err error) *fault.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return ad.cluster.NoQuorum()
	case errors.Is(err, raft.ErrTransferring):
		return fault.Busy(err.Error())
	case errors.Is(err, replica.ErrClosed):
		return fault.ShuttingDown()
	case ctx.Err() != nil:
		return transferUnknown("the request has ended before it")
	}
	return fault.Protocol("transferring leadership: %v", err)
}

// transferUnknown returns the error of a transfer that may still succeed. The client must not repeat the request,
// because the next leader would transfer its leadership too.
func transferUnknown(why string) *fault.Error {
	return &fault.Error{Class: sqlpb.Class_CLASS_OUTCOME_UNKNOWN,
		Message: "the outcome of the transfer is unknown: " + why + "; `rsqld nodes` shows the leader"}
}

// asTransferError replaces SQLite's text for a busy database. The class remains, because a later attempt can succeed.
func asTransferError(failed *fault.Error) *fault.Error {
	why, isBusy := strings.CutPrefix(failed.Message, fault.BusyText)
	if !isBusy {
		return failed
	}
	reworded := *failed
	reworded.Message = "the transfer of the leadership failed: " + why
	return &reworded
}
