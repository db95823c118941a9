package member

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// ProgressTimeout limits the wait of a membership change for the progress of other members. A new leader does not know
// their progress yet, and a member needs a moment to catch up completely.
const ProgressTimeout = time.Second

// lagging returns the members of ids that do not apply all entries committed by now within ProgressTimeout. A member may
// have an entry in its log without being able to apply it.
func (mg *Manager) lagging(ctx context.Context, ids []raft.ID) (behind []raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, mg.cluster.AnswerTimeout(ProgressTimeout))
	defer cancel()
	commit := mg.replica.Status().Commit
	reached := task.InParallel(ids, func(id raft.ID) bool { return mg.awaitApplied(ctx, id, commit) })
	for i, id := range ids {
		if !reached[i] {
			behind = append(behind, id)
		}
	}
	return behind
}

// awaitApplied reports whether a member applies the log up to index before ctx ends.
func (mg *Manager) awaitApplied(ctx context.Context, id raft.ID, index raft.Index) bool {
	for {
		if state := mg.cluster.QueryState(ctx, id); state != nil && raft.Index(state.Applied) >= index {
			return true
		}
		if !task.Sleep(ctx, cluster.PollInterval) {
			return false
		}
	}
}

// awaitProgress repeats a check of the members' progress until it succeeds or ProgressTimeout has passed. It returns
// the last result.
func (mg *Manager) awaitProgress(ctx context.Context, check func(*raft.Status) *fault.Error) *fault.Error {
	for begun := time.Now(); ; {
		status := mg.replica.Status()
		if status.Role != raft.Leader {
			return mg.cluster.NotLeader()
		}
		failed := check(&status)
		if failed == nil || time.Since(begun) > mg.cluster.AnswerTimeout(ProgressTimeout) {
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

func (mg *Manager) shown(id raft.ID) string { return mg.cluster.NameAndID(id) }

// lagText describes why a member does not have the complete log, and the remedy.
func (mg *Manager) lagText(status *raft.Status, id raft.ID) string {
	peer := progressOf(status, id)
	switch silent := time.Duration(min(peer.SinceAck, math.MaxInt32)) * replica.Tick; {
	case !mg.endpoint.Connected(id), silent > mg.cluster.AnswerTimeout(ProgressTimeout) && peer.Match == status.Last.Index:
		return fmt.Sprintf("%s does not answer: start it", mg.shown(id))
	case peer.State == "snapshot" || peer.State == "stranded":
		return fmt.Sprintf("%s lags and will receive a snapshot: wait until it has caught up (.nodes shows its lag)",
			mg.shown(id))
	default:
		return fmt.Sprintf("%s lags: it has entries up to %d of %d, %d less than the leader; wait until it has caught up (.nodes shows its lag)",
			mg.shown(id), peer.Match, status.Last.Index, status.Last.Index-peer.Match)
	}
}

// awaitCaughtUp waits until a learner has caught up. Its error contains the lag.
func (mg *Manager) awaitCaughtUp(ctx context.Context, id raft.ID) *fault.Error {
	return mg.awaitProgress(ctx, func(status *raft.Status) *fault.Error {
		if progressOf(status, id).CaughtUp {
			return nil
		}
		return fault.Protocol("%s", mg.lagText(status, id))
	})
}

// checkMajority returns an error if the cluster might be unable to write after the voter leaves is removed and the node
// comes becomes a voter. comes may be 0. A majority of the new voters must have the log and must have applied it. A
// connection to a voter does not prove that.
func (mg *Manager) checkMajority(ctx context.Context, leaves, comes raft.ID) *fault.Error {
	after, isVoter := mg.votersAfter(leaves, comes)
	if !isVoter {
		return nil
	}
	if len(after) == 0 {
		return fault.Protocol("%s is the only voter: promote another node first", mg.shown(leaves))
	}
	if _, failed := mg.awaitMajorityWithLog(ctx, leaves, after); failed != nil {
		return failed
	}
	behind := mg.lagging(ctx, after)
	if having := len(after) - len(behind); having <= len(after)/2 {
		return fault.Protocol("without %s, %d of %d voters would have applied the log, which is not a majority: "+
			"wait until %s has caught up (.nodes shows its lag)",
			mg.shown(leaves), having, len(after), mg.shown(behind[0]))
	}
	return mg.checkStaying(ctx, leaves, after, behind)
}

// stillHasMajority returns the parts of checkMajority that do not wait for a voter which is known to be down.
func (mg *Manager) stillHasMajority(leaves, comes raft.ID) lastCheck {
	return func(ctx context.Context) *fault.Error {
		after, isVoter := mg.votersAfter(leaves, comes)
		if !isVoter {
			return nil
		}
		behind, failed := mg.awaitMajorityWithLog(ctx, leaves, after)
		if failed != nil {
			return failed
		}
		return mg.checkStaying(ctx, leaves, after, behind)
	}
}

// votersAfter returns the voters without leaves and with comes, and whether leaves is a voter now.
func (mg *Manager) votersAfter(leaves, comes raft.ID) (after []raft.ID, isVoter bool) {
	voters := mg.replica.Status().Configuration.Voters
	return without(append(slices.Clone(voters), comes), 0, leaves), slices.Contains(voters, leaves)
}

func without(ids []raft.ID, omitted ...raft.ID) []raft.ID {
	return slices.DeleteFunc(slices.Clone(ids), func(id raft.ID) bool { return slices.Contains(omitted, id) })
}

// awaitMajorityWithLog waits until a majority of the future voters has the log. It returns the others.
func (mg *Manager) awaitMajorityWithLog(
	ctx context.Context, leaves raft.ID, after []raft.ID,
) (behind []raft.ID, failed *fault.Error) {
	failed = mg.awaitProgress(ctx, func(status *raft.Status) *fault.Error {
		hasLog := func(id raft.ID) bool { return progressOf(status, id).CaughtUp }
		behind = slices.DeleteFunc(without(after, mg.self.Node), hasLog)
		if having := len(after) - len(behind); having <= len(after)/2 {
			return fault.Protocol("without %s, %d of %d voters would have the log, which is not a majority: "+
				"%s, or remove it first", mg.shown(leaves), having, len(after), mg.lagText(status, behind[0]))
		}
		return nil
	})
	return behind, failed
}

// checkStaying returns an error if the majority of the future voters needs one that is gone or about to stop. It asks
// those that are not behind, which must be a majority, because a voter counts as caught up for a while after it fails.
func (mg *Manager) checkStaying(ctx context.Context, leaves raft.ID, after, behind []raft.ID) *fault.Error {
	current := without(after, behind...)
	presences := task.InParallel(current, func(id raft.ID) presence { return mg.presenceOf(ctx, id) })
	var gone, leaving []raft.ID
	for i, id := range current {
		switch presences[i] {
		case silent:
			gone = append(gone, id)
		case stopping:
			leaving = append(leaving, id)
		}
	}
	answering := len(current) - len(gone)
	if answering <= len(after)/2 {
		return fault.Protocol("without %s, %d of %d voters would answer, which is not a majority: "+
			"start %s, or remove it first", mg.shown(leaves), answering, len(after), mg.shown(gone[0]))
	}
	// The cluster loses the vote of a stopping node anyway.
	if answering-len(leaving) <= len(after)/2 && mg.presenceOf(ctx, leaves) != stopping {
		return fault.Protocol("without %s, the majority would need %s, which is stopping: "+
			"wait until it is back", mg.shown(leaves), mg.shown(leaving[0]))
	}
	return nil
}
