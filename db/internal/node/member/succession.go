package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// A node that has lost its disk joins again at its address, and gets a new id, because it has forgotten its votes and
// its log. Its admission renames the former member to NAME-old. Who answers at the address then decides. If it is the
// successor, the leader gives it the vote of this predecessor in one change, so that the number of voters never grows.
// If it is the predecessor, the leader removes the successor. A removed id cannot return.
//
// The relation follows from the table of members alone, so any leader continues where another one has stopped. A
// predecessor that turns up elsewhere publishes its new address, which ends the relation.

// absenceTime is how long a leader must have missed a predecessor. One that has just started may still connect to it.
const absenceTime = time.Second

// predecessorOf returns the first member that m has succeeded. There are several if a disk was lost again meanwhile.
func predecessorOf(m cluster.Member, members []cluster.Member, c raft.Configuration) (cluster.Member, bool) {
	for _, p := range members {
		switch {
		case !p.Precedes(m):
		case c.Voter(p.ID) && m.Learner: // it would take a vote away, and its token may not permit that
		case c.Voter(p.ID) && c.Voter(m.ID) && model.FormerName(p.Name) != m.Name: // a user may have chosen "db-old"
		default:
			return p, true
		}
	}
	return cluster.Member{}, false
}

// dismiss removes one successor that has never voted, and at whose address a predecessor answers: the old disk has
// returned, or the successor runs elsewhere with copied settings. It returns the successor, or 0 if there is none.
func (mg *Manager) dismiss(ctx context.Context, v *view) (raft.ID, *fault.Error) {
	for _, m := range v.members {
		isBack := func(p cluster.Member) bool {
			return p.Precedes(m) && mg.isConnected(p.ID) && mg.probes.answerAt(m) == p.ID
		}
		hasVoted := func(row system.Member) bool { return row.ID == m.ID && row.Voted != 0 }
		if !v.Configuration.Learner(m.ID) || slices.ContainsFunc(mg.engine.Members(), hasVoted) ||
			!slices.ContainsFunc(v.members, isBack) {
			continue
		}
		failed := mg.ifUnchanged(ctx, v, func() *fault.Error { return mg.remove(ctx, v.Term, m.ID) })
		if failed == nil {
			mg.log.Warn("removed a new node, because an earlier member answers at its address",
				"peer", m.ID, "address", m.Address)
		}
		return m.ID, failed
	}
	return 0, nil
}

// succeed removes one predecessor whose successor has caught up. It returns the successor, or 0 if there is none.
func (mg *Manager) succeed(ctx context.Context, v *view) (raft.ID, *fault.Error) {
	status, c := &v.Status, v.Configuration
	for _, m := range v.members {
		old, has := predecessorOf(m, v.members, c)
		if !has || m.ID != mg.self.Node && !mg.isEligible(status, m) || mg.mayBeAlive(ctx, status, old.ID) {
			continue
		}
		kind := incident.ReplacedDisk
		if m.Learner {
			kind = incident.ReplacedLearner
		}
		mg.incidents.Record(incident.Event{ // first, because this leader may not outlast the change
			Kind: kind, Key: fmt.Sprint(m.ID), Node: m.Name,
			Text:   fmt.Sprintf("has started with an empty disk, and has replaced node %d", old.ID),
			Remedy: "if you have not replaced that disk, check that the data directory is on its volume",
		})
		failed := mg.ifUnchanged(ctx, v, func() *fault.Error {
			if c.Voter(old.ID) && c.Learner(m.ID) {
				return mg.replace(ctx, v.Term, old.ID, m.ID)
			}
			return mg.remove(ctx, v.Term, old.ID)
		})
		if failed == nil {
			mg.log.Warn("a node with an empty disk has replaced its predecessor", "peer", m.ID, "removed", old.ID)
		}
		return m.ID, failed
	}
	return 0, nil
}

// mayBeAlive reports whether this leader has recently heard from a member, or any node is connected to it.
func (mg *Manager) mayBeAlive(ctx context.Context, status *raft.Status, id raft.ID) bool {
	silence := int(mg.cluster.AnswerTimeout(absenceTime) / replica.Tick)
	if mg.isConnected(id) || progressOf(status, id).SinceAck < silence {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, mg.cluster.AnswerTimeout(ProgressTimeout))
	defer cancel()
	return slices.Contains(task.InParallel(mg.cluster.Members(), func(m cluster.Member) bool {
		if m.ID == mg.self.Node || !mg.endpoint.Connected(m.ID) {
			return false
		}
		// The hints of a peer are the members to which it is connected.
		hints, failed := cluster.Query[cluster.AddressHint](ctx, mg.cluster, m.ID, "address-hints", mg.address())
		return failed != nil && status.Configuration.Voter(m.ID) ||
			slices.ContainsFunc(hints, func(h cluster.AddressHint) bool { return h.ID == id })
	}), true)
}

// CheckSeated returns an error while this node waits for its vote. Orchestrators stop the next node as soon as all are
// ready, and the cluster may not tolerate that before.
func (mg *Manager) CheckSeated() error {
	self, known := mg.cluster.Member(mg.self.Node)
	if !known {
		return nil
	}
	c := mg.replica.Status().Configuration
	if self.Learner {
		for _, old := range mg.cluster.Members() {
			if old.Precedes(self) && c.Voter(old.ID) {
				return fmt.Errorf("this node is a permanent learner, but its predecessor %s is a voter: "+
					"run `rsqld replace %d %d` to give it the vote, or `rsqld remove %[2]d`", old.Name, old.ID, self.ID)
			}
		}
		return nil
	}
	const check = "if that lasts, check that %s is the address of this machine (--advertise) and that UDP reaches it"
	if old, has := predecessorOf(self, mg.cluster.Members(), c); has {
		return fmt.Errorf("this node has not yet replaced its predecessor %s: "+check+
			"; if so, make sure that the predecessor is stopped, and run `rsqld remove %d`",
			old.Name, mg.address(), old.ID)
	}
	if target, _ := mg.engine.TargetVoters(); !c.Voter(self.ID) && (target == 0 || len(c.Voters) < target) {
		return fmt.Errorf("this node is not a voter yet: the leader promotes it when it has caught up and answers at "+
			"its address; "+check, mg.address())
	}
	return nil
}
