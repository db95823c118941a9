package db

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// addLearner adds a member to the configuration as a learner unless the configuration already contains it. It waits for
// the end of another change.
func (n *Node) addLearner(ctx context.Context, id raft.ID) *fault.Error {
	return n.change(ctx, func(c raft.Configuration) (raft.Membership, bool) {
		return raft.Membership{AddLearners: []raft.ID{id}}, !c.Member(id)
	})
}

// change changes the configuration. wanted returns the change for the current configuration, and whether it is still
// necessary. change waits like a write, because the entry of a configuration would end an open transaction.
func (n *Node) change(ctx context.Context, wanted func(raft.Configuration) (raft.Membership, bool)) *fault.Error {
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	leave, failed := n.store.BetweenTransactions(ctx)
	if failed != nil {
		return failed
	}
	defer leave()
	for {
		membership, needed := wanted(n.replica.Status().Configuration)
		if !needed {
			return nil
		}
		err := n.replica.Change(ctx, membership)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, raft.ErrChangePending):
			if !task.Sleep(ctx, cluster.RetryDelay) {
				return fault.Busy("another change of the members is in progress")
			}
		default:
			return n.cluster.ProposalError(ctx, err)
		}
	}
}

// promoteMember makes a learner a voter permanently, even if it joined as a permanent learner. It refuses a learner
// that lags (§4.2.1 of the Raft dissertation).
func (n *Node) promoteMember(ctx context.Context, term raft.Term, id raft.ID) *fault.Error {
	member, known := n.cluster.Member(id)
	switch c := n.replica.Status().Configuration; {
	case c.Voter(id) && !(known && member.Learner): // otherwise an earlier attempt has been interrupted here
		return fault.Protocol("node %d is a voter already", id)
	case !c.Member(id):
		return fault.Protocol("node %d is not a learner yet: wait until it has joined (.nodes shows its role)", id)
	case c.Learner(id):
		if failed := n.awaitCaughtUp(ctx, id); failed != nil {
			return failed
		}
		if failed := n.promote(ctx, id, 0); failed != nil {
			return failed
		}
	}
	return n.setLearner(ctx, term, id, false)
}

// demoteMember makes a voter a permanent learner. It stores that first, so that the leader does not promote the node
// again immediately.
func (n *Node) demoteMember(ctx context.Context, term raft.Term, id raft.ID) *fault.Error {
	member, known := n.cluster.Member(id)
	switch c := n.replica.Status().Configuration; {
	case !c.Member(id):
		return fault.Protocol("node %d is not a voter: .nodes lists the members", id)
	case !c.Voter(id) && known && member.Learner:
		return fault.Protocol("node %d is already a permanent learner", id)
	case c.Voter(id):
		if failed := n.checkMajority(ctx, id, 0); failed != nil {
			return failed
		}
	}
	if failed := n.setLearner(ctx, term, id, true); failed != nil {
		return failed
	}
	return n.change(ctx, func(c raft.Configuration) (raft.Membership, bool) {
		return raft.Membership{Demote: []raft.ID{id}}, c.Voter(id)
	})
}

// removeMember removes a node from the configuration, and then from the table of members.
func (n *Node) removeMember(ctx context.Context, term raft.Term, id raft.ID) *fault.Error {
	_, known := n.cluster.Member(id)
	if !known && !n.replica.Status().Configuration.Member(id) {
		return fault.Protocol("there is no node %d: .nodes lists the members", id)
	}
	if failed := n.checkMajority(ctx, id, 0); failed != nil {
		return failed
	}
	failed := n.change(ctx, func(c raft.Configuration) (raft.Membership, bool) {
		return raft.Membership{Remove: []raft.ID{id}}, c.Member(id)
	})
	if failed == nil {
		n.finishRemoval(ctx, term, id)
	}
	return failed
}

// replaceMember removes a voter and promotes a learner in one step, so that the number of voters does not change.
func (n *Node) replaceMember(ctx context.Context, term raft.Term, old, fresh raft.ID) *fault.Error {
	switch c := n.replica.Status().Configuration; {
	case old == fresh:
		return fault.Protocol("node %d cannot replace itself: add a new node with --learner and use it as the replacement", old)
	case c.Voter(fresh) && !c.Member(old): // an earlier attempt has been interrupted here
	case c.Voter(fresh):
		return fault.Protocol("node %d is a voter already: use remove for node %d", fresh, old)
	case !c.Learner(fresh):
		return fault.Protocol("node %d is not a learner: .nodes lists the members", fresh)
	case !c.Voter(old):
		return fault.Protocol("node %d is not a voter: promote node %d and remove node %d instead", old, fresh, old)
	default:
		failed := n.awaitCaughtUp(ctx, fresh)
		if failed == nil {
			failed = n.checkMajority(ctx, old, fresh)
		}
		if failed == nil {
			failed = n.promote(ctx, fresh, old)
		}
		if failed != nil {
			return failed
		}
	}
	n.finishRemoval(ctx, term, old)
	return nil
}

// promote makes a learner a voter. If instead is not 0, it removes that node in the same step.
func (n *Node) promote(ctx context.Context, id, instead raft.ID) *fault.Error {
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	if failed := n.prepareVoter(ctx, id); failed != nil {
		return failed
	}
	return n.change(ctx, func(c raft.Configuration) (raft.Membership, bool) {
		m := raft.Membership{Promote: []raft.ID{id}}
		if instead != 0 {
			m.Remove = []raft.ID{instead}
		}
		return m, c.Learner(id)
	})
}

// prepareVoter ensures that a learner has durably stored what a voter needs: the content of the database and the
// authority's key.
func (n *Node) prepareVoter(ctx context.Context, id raft.ID) *fault.Error {
	if len(n.lagging(ctx, []raft.ID{id})) > 0 {
		return fault.Protocol("node %d lags: it has all entries but has not applied them; promote it after it has caught up (.nodes shows its lag)", id)
	}
	return n.trust.SendKey(ctx, id)
}

// lagging returns the members of ids that do not apply all entries committed by now within progressTimeout. A member may
// have an entry in its log without being able to apply it.
func (n *Node) lagging(ctx context.Context, ids []raft.ID) (behind []raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, n.cluster.AnswerTimeout(progressTimeout))
	defer cancel()
	commit := n.replica.Status().Commit
	reached := task.InParallel(ids, func(id raft.ID) bool { return n.awaitApplied(ctx, id, commit) })
	for i, id := range ids {
		if !reached[i] {
			behind = append(behind, id)
		}
	}
	return behind
}

// awaitApplied reports whether a member applies the log up to index before ctx ends.
func (n *Node) awaitApplied(ctx context.Context, id raft.ID, index raft.Index) bool {
	for {
		if state := n.cluster.QueryState(ctx, id); state != nil && state[2].(int64) >= int64(index) {
			return true
		}
		if !task.Sleep(ctx, cluster.PollInterval) {
			return false
		}
	}
}

// progressTimeout limits the wait of a membership change for the progress of other members. A new leader does not know
// their progress yet, and a member needs a moment to catch up completely.
const progressTimeout = time.Second

// awaitProgress repeats a check of the members' progress until it succeeds or progressTimeout has passed. It returns
// the last result.
func (n *Node) awaitProgress(ctx context.Context, check func(*raft.Status) *fault.Error) *fault.Error {
	for begun := time.Now(); ; {
		status := n.replica.Status()
		if status.Role != raft.Leader {
			return n.cluster.NotLeader()
		}
		failed := check(&status)
		if failed == nil || time.Since(begun) > n.cluster.AnswerTimeout(progressTimeout) {
			return failed
		}
		if _, ended := task.Pause(ctx, cluster.PollInterval, nil); ended != nil {
			return ended
		}
	}
}

// progressOf returns the leader's status of another member.
func progressOf(status *raft.Status, id raft.ID) raft.PeerStatus {
	for _, peer := range status.Peers {
		if peer.ID == id {
			return peer
		}
	}
	return raft.PeerStatus{ID: id, SinceAck: math.MaxInt}
}

// lagText describes why a member does not have the complete log, and the remedy.
func (n *Node) lagText(status *raft.Status, id raft.ID) string {
	peer := progressOf(status, id)
	switch silent := time.Duration(min(peer.SinceAck, math.MaxInt32)) * replica.Tick; {
	case !n.endpoint.Connected(id), silent > n.cluster.AnswerTimeout(progressTimeout) && peer.Match == status.Last.Index:
		return fmt.Sprintf("node %d does not answer: start it", id)
	case peer.State == "snapshot" || peer.State == "stranded":
		return fmt.Sprintf("node %d lags and will receive a snapshot: wait until it has caught up (.nodes shows its lag)", id)
	default:
		return fmt.Sprintf("node %d lags: it has entries up to %d of %d, %d less than the leader; wait until it has caught up (.nodes shows its lag)",
			id, peer.Match, status.Last.Index, status.Last.Index-peer.Match)
	}
}

// awaitCaughtUp waits until a learner has caught up. Its error contains the lag.
func (n *Node) awaitCaughtUp(ctx context.Context, id raft.ID) *fault.Error {
	return n.awaitProgress(ctx, func(status *raft.Status) *fault.Error {
		if progressOf(status, id).CaughtUp {
			return nil
		}
		return fault.Protocol("%s", n.lagText(status, id))
	})
}

// checkMajority returns an error if the cluster might be unable to write after the voter leaves is removed and the node
// comes becomes a voter. comes may be 0. A majority of the new voters must have the log and must have applied it. A
// connection to a voter does not prove that.
func (n *Node) checkMajority(ctx context.Context, leaves, comes raft.ID) *fault.Error {
	voters := n.replica.Status().Configuration.Voters
	if !slices.Contains(voters, leaves) {
		return nil
	}
	if len(voters) == 1 && comes == 0 {
		return fault.Protocol("node %d is the only voter: promote another node first", leaves)
	}
	after := slices.DeleteFunc(append(slices.Clone(voters), comes), func(id raft.ID) bool { return id == 0 || id == leaves })
	failed := n.awaitProgress(ctx, func(status *raft.Status) *fault.Error {
		behind := slices.DeleteFunc(slices.Clone(after), func(id raft.ID) bool { return id == n.self.Node || progressOf(status, id).CaughtUp })
		if having := len(after) - len(behind); having <= len(after)/2 {
			return fault.Protocol("without node %d, %d of %d voters would have the log, which is not a majority: %s, or remove it first",
				leaves, having, len(after), n.lagText(status, behind[0]))
		}
		return nil
	})
	if failed != nil {
		return failed
	}
	behind := n.lagging(ctx, after)
	if having := len(after) - len(behind); having <= len(after)/2 {
		return fault.Protocol("without node %d, %d of %d voters would have applied the log, which is not a majority: wait until node %d has caught up (.nodes shows its lag)",
			leaves, having, len(after), behind[0])
	}
	return nil
}

// setLearner stores whether a member is a permanent learner.
func (n *Node) setLearner(ctx context.Context, term raft.Term, id raft.ID, learner bool) *fault.Error {
	member, known := n.cluster.Member(id)
	if !known || member.Learner == learner {
		return nil
	}
	member.Learner = learner
	return n.store.Change(ctx, term, setMember(member, false))
}

// finishRemoval deletes the row of a node that is no longer in the configuration. The node is removed even if this fails,
// for example because this leader has removed itself. The next leader repeats it (deleteRemoved).
func (n *Node) finishRemoval(ctx context.Context, term raft.Term, id raft.ID) {
	if id == n.self.Node {
		return
	}
	if failed := n.deleteMember(ctx, term, id); failed != nil {
		n.log.Info("the next leader will delete the row of a removed node", "peer", id, "err", failed)
	}
}

// deleteRemoved deletes the rows of nodes that are no longer in the configuration, if this node is the leader.
func (n *Node) deleteRemoved(ctx context.Context) *fault.Error {
	status := n.replica.Status()
	if status.Role != raft.Leader || status.ConfigurationIndex > status.Applied {
		return nil
	}
	for _, id := range status.Configuration.Removed {
		if failed := n.deleteMember(ctx, status.Term, id); failed != nil {
			return failed
		}
	}
	return nil
}

// deleteMember removes a node from the table of members if the table contains it.
func (n *Node) deleteMember(ctx context.Context, term raft.Term, id raft.ID) *fault.Error {
	member, known := n.cluster.Member(id)
	if !known {
		return nil
	}
	return n.store.Change(ctx, term, setMember(member, true))
}

// setMember returns the command that changes or removes a member.
func setMember(m cluster.Member, removed bool) *commandpb.Command {
	return &commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{Removed: removed,
		Member: &commandpb.Member{Id: uint64(m.ID), Address: m.Address, Learner: m.Learner}}}}
}

// announce publishes this node's address if the table of members contains another one. It reports whether it has
// changed the table.
func (n *Node) announce(ctx context.Context) bool {
	member, known := n.cluster.Member(n.self.Node)
	if !known || len(n.engine.Members()) == 0 || member.Address == n.address || !n.endpoint.Active() {
		return false
	}
	failed := n.cluster.AtLeader(ctx, func(leader raft.ID, term raft.Term) *fault.Error {
		if leader == n.self.Node {
			return n.setAddress(ctx, term, n.self.Node, n.address)
		}
		_, failed := n.cluster.Ask(ctx, leader, "announce", fmt.Sprint(uint64(n.self.Node)), n.address)
		return failed
	})
	if failed == nil {
		n.log.Info("published a new address", "node", n.self.Node, "address", n.address, "before", member.Address)
	}
	return failed == nil
}

func (n *Node) setAddress(ctx context.Context, term raft.Term, id raft.ID, address string) *fault.Error {
	member, known := n.cluster.Member(id)
	if !known {
		return fault.Protocol("there is no node %d", id)
	}
	if member.Address == address {
		return nil // a repeated request whose first answer was lost
	}
	member.Address = address
	return n.store.Change(ctx, term, setMember(member, false))
}
