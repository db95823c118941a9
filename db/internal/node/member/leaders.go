package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// Elections ignore the setting cluster.leaders, so that it cannot delay a failover. A leader that is not the best available
// node transfers its leadership afterwards. The best leader, and a cluster without the setting, send no additional messages.

const (
	// healthInterval is the shortest time between two checks of the preferred nodes by a leader that has time.
	healthInterval = time.Second
	// hurryTime is how long a new leader that is not preferred checks them as often as it can. It does not know their progress yet.
	hurryTime = 2 * time.Second
	// lullTimeout limits one wait for the end of the open transactions, because Run does nothing else meanwhile.
	lullTimeout = 10 * time.Second
)

// ranking returns the members in the setting cluster.leaders, and the names in it that no member has.
func (mg *Manager) ranking() (r ranking, unknown []string) {
	for _, name := range mg.engine.Leaders() {
		if id, failed := mg.cluster.ParseMember(name); failed != nil {
			unknown = append(unknown, name)
		} else if !slices.Contains(r, id) { // by its name and by its ID
			r = append(r, id)
		}
	}
	return r, unknown
}

// LeadersWarning describes the names in the setting cluster.leaders that have no effect, or returns "".
func (mg *Manager) LeadersWarning() string {
	r, unknown := mg.ranking()
	var ignored []string
	for _, name := range unknown {
		ignored = append(ignored, fmt.Sprintf("%q is not a member", name))
	}
	for _, id := range r {
		if m, _ := mg.cluster.Member(id); m.Learner {
			ignored = append(ignored, fmt.Sprintf("%q is a learner", m.Name))
		}
	}
	if ignored == nil {
		return ""
	}
	return fmt.Sprintf("%s contains nodes that cannot lead (%s): correct it with `rsqld set %[1]s=NAME,NAME`",
		model.SettingLeaders, strings.Join(ignored, ", "))
}

// placeLeader transfers the leadership of this node if a preferred one should have it. It reports whether the next call is due soon.
func (mg *Manager) placeLeader(ctx context.Context) (hurries bool) {
	p := &mg.placement
	r, _ := mg.ranking()
	leader, _, _ := mg.replica.Leader()
	p.observe(r, leader, time.Now())
	better := r.above(mg.self.Node)
	if leader != mg.self.Node || len(better) == 0 {
		return false
	}
	hurries = !slices.Contains(r, leader) && time.Since(p.since) < hurryTime
	if !hurries && time.Since(mg.healthChecked) < healthInterval {
		return false
	}
	mg.healthChecked = time.Now()
	for i, healthy := range mg.checkHealth(ctx, better, mg.ownDamage()) {
		if healthy {
			p.noteHealthy(better[i], mg.endpoint.ConnectedSince(better[i]), time.Now())
		} else {
			p.noteUnhealthy(better[i])
		}
	}
	if to := p.target(r, time.Now()); to != 0 && mg.hasCaughtUp(to) {
		mg.yield(ctx, to)
	}
	return hurries
}

// checkHealth reports for each node whether it is a voter that follows this leader and is ready. A node with a full disk or a
// wrong clock would give the leadership away again, and so would one with more than mostDamaged damaged databases.
func (mg *Manager) checkHealth(ctx context.Context, ids []raft.ID, mostDamaged int) []bool {
	ctx, cancel := context.WithTimeout(ctx, mg.cluster.AnswerTimeout(cluster.ReadyWait))
	defer cancel()
	status := mg.replica.Status()
	return task.InParallel(ids, func(id raft.ID) bool {
		// A leader that has just crashed still counts as connected, but has acknowledged nothing in this term.
		if !status.Configuration.Voter(id) || progressOf(&status, id).Match == 0 || !mg.endpoint.Connected(id) {
			return false
		}
		return mg.cluster.Tell(ctx, id, "health") == nil && mg.hasAtMostDamaged(ctx, id, mostDamaged)
	})
}

// readyVoter returns a voter that has the log of this leader and passes checkHealth, a preferred one if possible, or 0.
func (mg *Manager) readyVoter(ctx context.Context, mostDamaged int) raft.ID {
	preferred, _ := mg.ranking()
	candidates := slices.DeleteFunc(slices.Concat(preferred, mg.replica.Status().Configuration.Voters),
		func(id raft.ID) bool { return id == mg.self.Node || !mg.hasCaughtUp(id) })
	if i := slices.Index(mg.checkHealth(ctx, candidates, mostDamaged), true); i >= 0 {
		return candidates[i]
	}
	return 0
}

// hasCaughtUp reports whether this node is the leader, and a peer has its log.
func (mg *Manager) hasCaughtUp(id raft.ID) bool {
	status := mg.replica.Status()
	return progressOf(&status, id).CaughtUp
}

// yield transfers the leadership to a preferred node between two transactions.
func (mg *Manager) yield(ctx context.Context, to raft.ID) {
	bounded, cancel := context.WithTimeout(ctx, lullTimeout)
	defer cancel()
	release, err := mg.stores.AwaitIdle(bounded)
	if err != nil {
		if errors.Is(err, store.ErrDelayed) {
			mg.placement.postpone(to, time.Now())
			mg.log.Info("the transfer to a preferred leader is postponed", "peer", to, "err", err)
		}
		return
	}
	defer release()
	r, _ := mg.ranking()
	if !r.prefers(to, mg.self.Node) || !mg.hasCaughtUp(to) { // since the wait began
		return
	}
	mg.log.Info("transferring the leadership to a preferred node", "peer", to)
	mg.placement.observe(r, to, time.Now()) // if it does not take over, the next observation ends its trial
	if err := mg.replica.Transfer(ctx, to); err != nil && ctx.Err() == nil {
		mg.log.Info("the transfer to a preferred leader is postponed", "peer", to, "err", err)
	}
}

// Successor returns the best other node of the setting cluster.leaders that can take over from this leader now, or 0.
func (mg *Manager) Successor(ctx context.Context) raft.ID {
	r, _ := mg.ranking()
	r = slices.DeleteFunc(r, func(id raft.ID) bool { return !mg.hasCaughtUp(id) })
	if i := slices.Index(mg.checkHealth(ctx, r, mg.ownDamage()), true); i >= 0 {
		return r[i]
	}
	return 0
}

// TransferTarget returns the target of a transfer that an administrator requests from this leader. 0 is any voter, in the request
// and in the result. It refuses a transfer that the next leader would undo.
func (mg *Manager) TransferTarget(ctx context.Context, requested raft.ID) (raft.ID, *fault.Error) {
	r, _ := mg.ranking()
	self, to := mg.self.Node, requested
	if to == 0 {
		to = mg.Successor(ctx)
	}
	const advice = "the leadership would return; change the setting first with `rsqld set %[1]s=NAME,NAME`, or stop the node, which transfers its leadership"
	switch {
	case !r.prefers(self, to):
		return to, nil
	case requested == 0:
		return 0, fault.Protocol("%s prefers %s to all other available voters: "+advice, model.SettingLeaders, mg.cluster.MemberName(self))
	}
	return 0, fault.Protocol("%s prefers %s to %s: "+advice, model.SettingLeaders, mg.cluster.MemberName(self), mg.cluster.MemberName(to))
}
