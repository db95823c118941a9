package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// holdRetry is the delay before a held request is sent again to a leader that refused it or could not be reached.
const holdRetry = 10 * time.Millisecond

// hold calls attempt with the current leader, and repeats it while it reports that nothing was executed because there
// is no leader. An election is therefore invisible to the client. hold fails noLeaderWait after the last contact
// with a quorum, or after the first failure of a leader that does not answer, and in any case after Config.Timeout. It
// also repeats a write with an unknown outcome if that is safe (Error.repeatable). The outcome then remains unknown until
// another attempt returns it.
func (n *Node) hold(ctx context.Context, attempt func(leader raft.ID, term raft.Term) *fault.Error) *fault.Error {
	begun := time.Now()
	since, tried := begun, raft.Term(0)
	var unknown *fault.Error
	for {
		leader, term, changed := n.replica.Leader()
		var failed *fault.Error
		left := n.noLeaderWait()
		if leader == 0 {
			failed = n.noQuorum()
			left -= n.sinceQuorum()
		} else {
			if term != tried {
				since, tried = time.Now(), term
			}
			failed = attempt(leader, term)
			switch {
			case failed == nil:
				return nil
			case failed.Repeatable:
				unknown = failed
			case !failed.NotExecuted():
				return failed.Final(unknown)
			}
			left = min(left-time.Since(since), holdRetry)
			if task.IsClosed(changed) {
				left = holdRetry // the leader has changed: try the new one
			}
		}
		if left <= 0 || time.Since(begun) > n.config.Timeout {
			return failed.Final(unknown)
		}
		if _, err := task.Pause(ctx, left, changed); err != nil {
			return err.Final(unknown)
		}
	}
}

// hold is Node.hold for a request of the session. It returns an error immediately if the request was relayed and this
// node is not the leader. The relaying node then holds the request, and may learn of the new leader earlier.
func (s *session) hold(ctx context.Context, attempt func(leader raft.ID, term raft.Term) *fault.Error) *fault.Error {
	if !s.relayed {
		return s.node.hold(ctx, attempt)
	}
	leader, term, _ := s.node.replica.Leader()
	if leader != s.node.self.Node {
		return s.node.notLeader()
	}
	return attempt(leader, term)
}

// noLeaderWait returns Config.NoLeaderWait. The default is proportional to the election timeout, so that it exceeds the
// duration of an election.
func (n *Node) noLeaderWait() time.Duration {
	if n.config.NoLeaderWait != 0 {
		return n.config.NoLeaderWait
	}
	return max(DefaultNoLeaderWait, DefaultNoLeaderWait*n.replica.ElectionTimeout()/replica.DefaultElectionTimeout)
}

// answerTimeout returns the time in which other members should answer. d is this time in a local network. The result
// includes some round trips to the most distant member that is connected.
func (n *Node) answerTimeout(d time.Duration) time.Duration {
	const roundTrips = 6
	return d + roundTrips*n.endpoint.LongestRoundTrip()
}

// sinceQuorum returns the time since the last contact with a quorum. On the leader, this is a contact with enough
// voters, and on other nodes a contact with the leader.
func (n *Node) sinceQuorum() time.Duration {
	return time.Duration(n.replica.Status().ContactTicks) * replica.Tick
}

// catchUpAll waits until this leader has applied its whole log, including entries that are not committed yet. They may
// contain a write that was sent before and whose answer was lost.
func (n *Node) catchUpAll(ctx context.Context) *fault.Error {
	if failed := n.catchUp(ctx); failed != nil {
		return failed
	}
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	switch err := n.replica.WaitApplied(ctx, n.replica.Last().Index); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	}
	return fault.ShuttingDown()
}

// catchUp waits until this leader has applied all entries that were committed when it was called, so that it uses the
// current members and tokens.
func (n *Node) catchUp(ctx context.Context) *fault.Error {
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	index, err := n.replica.ReadIndex(ctx)
	if err == nil {
		err = n.replica.WaitApplied(ctx, index)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	}
	return n.noQuorum()
}

// watchLeader calls elected when there is a new leader, and settled when the old one has had time to answer. After noLeaderWait without a
// leader, it cancels pending proposals, so that the clients of a minority learn soon that the outcome of their writes
// is unknown. It also cancels them if this node cannot apply entries any more, so that the new leader answers.
func (n *Node) watchLeader(ctx context.Context, elected func(), settled func(leader raft.ID)) {
	var former raft.ID
	for {
		leader, _, changed := n.replica.Leader()
		wait := max(deposedGrace, 2*n.endpoint.RoundTrip(former))
		if leader != 0 {
			elected()
			if former != leader {
				n.measured.LeaderChanges.Add(1)
			}
			former = leader
			n.lastLeader.Store(uint64(leader))
		} else {
			wait = max(0, n.noLeaderWait()-n.sinceQuorum())
		}
		woken, failed := task.Pause(ctx, wait, changed)
		if failed != nil {
			return
		}
		if woken {
			continue // a new leader or a new term restarts the wait
		}
		if why := n.cancelReason(leader); why != nil {
			n.replica.CancelPending(why)
		}
		settled(leader)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// announceLeader makes each session inform its client of the leader. It does not wait for them.
func (n *Node) announceLeader() {
	for _, s := range n.sessions.all() {
		select {
		case s.leaderChanged <- struct{}{}:
		default: // a notification is already pending
		}
	}
}

// dropStaleRelays closes relays to any node but leader, so that requests on them do not wait for a dead node.
func (n *Node) dropStaleRelays(leader raft.ID) {
	for _, s := range n.sessions.all() {
		if r := s.relay.Load(); r != nil && r.leader != leader {
			r.abandon(errReplaced)
		}
	}
}

// The reasons for canceling proposals.
var (
	errNoQuorum = errors.New("this node lost the quorum")
	errDiskFull = errors.New("disk full: no node can lead until there is space")
)

// cancelReason returns the reason why this node cannot answer its pending proposals, or nil.
func (n *Node) cancelReason(leader raft.ID) error {
	switch err := n.replica.ApplyErr(); {
	case leader != 0 && leader != n.self.Node && err != nil: // the new leader knows the results
		return fmt.Errorf("%w, and this node cannot apply entries: %w", raft.ErrNotLeader, err)
	case leader != 0:
		return nil
	case n.disk.Starved():
		return errDiskFull
	}
	return errNoQuorum
}

// notLeader returns the error for a relayed request if this node is not the leader. The relaying node then holds the
// request and tries the next leader.
func (n *Node) notLeader() *fault.Error {
	return fault.NoLeader(fmt.Sprintf("no quorum: node %d does not lead", n.self.Node))
}

// leaderLost returns the error of a request that was not executed because the leader could not be reached.
func (n *Node) leaderLost(leader raft.ID, why error) *fault.Error {
	return fault.NoLeader(fmt.Sprintf("no quorum: cannot ask the leader, node %d: %v; reads at level local still work", leader, why))
}

// noQuorum returns the error of a request that was not executed because there is no leader.
func (n *Node) noQuorum() *fault.Error {
	reached, voters := n.reachableVoters()
	if n.disk.Starved() {
		return n.disk.FullError("no node can lead")
	}
	why := fmt.Sprintf("this node can reach %d of %d voters", reached, voters)
	if reached > voters/2 {
		why = n.leaderlessText() + ", though " + why
	}
	return fault.NoLeader(fmt.Sprintf("no quorum: %s%s; reads at level local still work", why, n.blockedText()))
}

// leaderlessText returns why a node that reaches a majority of the voters knows no leader.
func (n *Node) leaderlessText() string {
	var unreachable []string
	for _, id := range n.replica.Status().Configuration.Voters {
		switch {
		case id == n.self.Node || n.endpoint.Connected(id):
		case id == raft.ID(n.lastLeader.Load()):
			return "cannot reach the leader " + n.shownMember(id)
		default:
			unreachable = append(unreachable, n.shownMember(id))
		}
	}
	if len(unreachable) > 0 {
		return "no leader is elected, or it is unreachable (" + strings.Join(unreachable, ", ") + ")"
	}
	return "no leader is elected"
}

// blockedText returns a clause for each member that answers only on TCP.
func (n *Node) blockedText() (text string) {
	for _, m := range n.Members() {
		if err := n.endpoint.Blocked(m.ID); err != nil {
			text += fmt.Sprintf("; %s at %v", n.shownMember(m.ID), err)
		}
	}
	return text
}

// shownMember returns the name of a member for messages.
func (n *Node) shownMember(id raft.ID) string {
	m, _ := n.member(id)
	return cmp.Or(m.Name, fmt.Sprintf("node %d", id))
}
