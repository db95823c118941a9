package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// NotLeader returns the error for a relayed request if this node is not the leader. The relaying node then holds the
// request and tries the next leader.
func (cl *Cluster) NotLeader() *fault.Error {
	return fault.NoLeader(fmt.Sprintf("no quorum: node %d does not lead", cl.self.Node))
}

// LeaderLost returns the error of a request that was not executed because the leader could not be reached.
func (cl *Cluster) LeaderLost(leader raft.ID, why error) *fault.Error {
	return fault.NoLeader(fmt.Sprintf("lost the leader %s: %v", cl.shownMember(leader), why))
}

// NoQuorum returns the error of a request that was not executed because there is no leader.
func (cl *Cluster) NoQuorum() *fault.Error {
	reached, voters := cl.ReachableVoters()
	if cl.disk.Starved() {
		full := cl.disk.FullError("no node can lead")
		full.Message += localWorks
		return full
	}
	why := fmt.Sprintf("this node can reach %d of %d voters", reached, voters)
	switch outgoing := cl.replica.Status().Configuration.Outgoing; {
	case len(outgoing) > 0 && cl.countReachable(outgoing) <= len(outgoing)/2:
		why = fmt.Sprintf("an unfinished change of the members also needs a majority of the %d former voters, and this "+
			"node can reach %d of them", len(outgoing), cl.countReachable(outgoing))
	case reached == voters && voters > 1: // a connection counts until it times out
		why = "no leader is elected yet, or this node has just been cut off from the others"
	case reached > voters/2:
		why = cl.leaderlessText() + ", though " + why
	}
	return fault.NoLeader(fmt.Sprintf("no quorum: %s%s%s", why, cl.blockedText(), localWorks))
}

// localWorks ends the errors of a cluster without a leader.
const localWorks = "; reads at level local still work"

// leaderlessText returns why a node that reaches a majority of the voters knows no leader.
func (cl *Cluster) leaderlessText() string {
	var unreachable []string
	for _, id := range cl.replica.Status().Configuration.Voters {
		switch {
		case id == cl.self.Node || cl.endpoint.Connected(id):
		case id == raft.ID(cl.lastLeader.Load()):
			return "cannot reach the leader " + cl.shownMember(id)
		default:
			unreachable = append(unreachable, cl.shownMember(id))
		}
	}
	if len(unreachable) > 0 {
		return "no leader is elected, or it is unreachable (" + strings.Join(unreachable, ", ") + ")"
	}
	return "no leader is elected"
}

// blockedText returns a clause for each member that answers only on TCP, or whose name DNS does not resolve.
func (cl *Cluster) blockedText() (text string) {
	for _, m := range cl.Members() {
		if err := cl.endpoint.Blocked(m.ID); err != nil {
			text += fmt.Sprintf("; %s at %v", cl.shownMember(m.ID), err)
		} else if err := cl.endpoint.Unresolved(m.ID); err != nil {
			text += fmt.Sprintf("; %s: %v", cl.shownMember(m.ID), err)
		}
	}
	return text
}

// refusals are errors of invalid proposals, which were certainly not made.
var refusals = []error{
	raft.ErrUnsupportedChange, raft.ErrMember, raft.ErrReused, raft.ErrTooManyMembers, raft.ErrNotMember, raft.ErrNotLearner,
	raft.ErrNotVoter, raft.ErrLastVoter,
}

// ProposalError converts the error of a proposal that was not applied. ctx is the context of the proposal.
func (cl *Cluster) ProposalError(ctx context.Context, err error) *fault.Error {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case is(replica.ErrOutcomeUnknown):
		for _, why := range []error{ErrNoQuorum, errDiskFull} {
			if is(why) {
				err = why
			}
		}
		return fault.OutcomeUnknown(err)
	case is(ErrNoQuorum), is(errDiskFull):
		return cl.NoQuorum()
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	case is(raft.ErrBusy):
		return fault.Busy("too many writes are waiting for the log")
	case is(replica.ErrNoRoom):
		return cl.disk.FullError(err.Error())
	case is(raft.ErrNotCaughtUp):
		return fault.Busy(err.Error())
	case is(raft.ErrNotLeader), is(raft.ErrTermChanged), is(raft.ErrTransferring), is(replica.ErrDropped):
		return cl.NoQuorum()
	case is(replica.ErrClosed):
		return fault.ShuttingDown()
	case is(replica.ErrTooLarge):
		return fault.TooLarge("%v", err)
	case slices.ContainsFunc(refusals, is):
		return fault.Protocol("%v", err)
	}
	return fault.OutcomeUnknown(err)
}
