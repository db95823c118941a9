package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// recoveryLimit is the time within which the core must recover: 20 times the maximum election timeout 2T. An election
// takes at most a few timeouts, and a node whose log is far behind needs a few more.
func (w *World) recoveryLimit() time.Duration { return 20 * 2 * w.timeout() }

// livenessInterval is the interval of the checks.
const livenessInterval = 20 * time.Millisecond

// checkLiveness ends the phase of faults and checks liveness. It selects a core: nodes that are a quorum in every
// possible configuration. Faults inside the core end. All others remain: stopped nodes outside the core, partitions
// between the core and the other nodes, and possibly one stalled disk outside. Within recoveryLimit, the core must have
// a leader, every client an acknowledged write, and all members of the core equal content.
func (w *World) checkLiveness() {
	core := w.drawCore()
	if core == nil {
		w.fail("liveness", "no majority remains after the faults: the simulator caused too many faults")
		return
	}
	w.calm = true
	w.checker.core = map[raft.ID]bool{}
	for _, n := range core {
		w.checker.core[n.id] = true
	}
	w.network.calm(core)
	w.drawLimping(core)
	written := make([]int, len(w.clients))
	for i, c := range w.clients {
		written[i] = c.written
	}
	for _, n := range w.nodes {
		// The core depends on the current members, so pending membership changes are dropped.
		n.proposals = slices.DeleteFunc(n.proposals, func(p *replica.Proposal) bool { return p.Membership != nil })
	}
	for _, n := range core {
		n.paused = min(n.paused, w.now) // a leader gets time to notice its silence after a pause
		n.disk.SetFaults(Faults{})
		n.disk.SetCapacity(0)
		n.disk.latency.stalled = 0
		n.disk.DieAfter(1<<40, false)
		n.resume()
	}
	w.note(0, "the core is %v", coreIDs(core))
	missing, begun := "", w.now
	for w.now < begun+w.recoveryLimit() && w.violation == nil {
		w.run(w.now + livenessInterval)
		if missing = w.missing(core, written); missing == "" {
			missing = w.lagging(core)
			// The clients may write more than fits into the window of a distant member. It must catch up when they pause.
			w.idle = missing != "" && w.now > begun+w.recoveryLimit()/2
		}
		if missing == "" {
			w.counts.Checks++
			w.checkStability(core)
			return
		}
	}
	w.fail("liveness", "core %v after %v: %s", coreIDs(core), w.recoveryLimit(), missing)
}

// checkStability transfers the leadership of the recovered core and checks that no further election follows while the
// clients are idle. A follower whose election timeout is shorter than the leader's heartbeat interval would start one.
// To test this case, a node with a long timeout becomes the leader if possible.
func (w *World) checkStability(core []*node) {
	w.idle = true
	stops := w.stuckStops // an earlier fault can still stop the leader
	members := leaderOf(core).shadow.configuration().Configuration
	voters := slices.DeleteFunc(slices.Clone(core), func(n *node) bool { return !members.Voter(n.id) })
	to := voters[w.chance("successor").IntN(len(voters))]
	if i := slices.IndexFunc(voters, func(n *node) bool { return n.id == w.swarm.patient }); i >= 0 {
		to = voters[i]
	}
	w.transfer(to.id)
	timeout := w.timeout()
	for end := w.now + 4*timeout; w.now < end && leaderOf(core) != to; {
		w.run(w.now + livenessInterval)
	}
	leader := leaderOf(core)
	if w.stuckStops != stops {
		return
	}
	if leader == nil {
		w.fail("stability", "core %v has no leader after a transfer to node %d", coreIDs(core), to.id)
		return
	}
	term := leader.term
	w.run(w.now + 4*timeout)
	if after := leaderOf(core); w.violation == nil && w.stuckStops == stops && (after == nil || after.term != term) {
		w.fail("stability", "node %d was the leader of core %v in term %d and was replaced without a reason", leader.id, coreIDs(core), term)
	}
}

// drawLimping sometimes selects a running voter outside the core whose disk stalls permanently, preferably the leader.
// The core must then take over the leadership (hashicorp/raft#503).
func (w *World) drawLimping(core []*node) {
	var limping *node
	configuration, _ := w.settledConfiguration()
	for _, n := range w.nodes {
		voter := configuration.Voter(n.id) && n.out == "" && n.up && !n.disk.Dead()
		if voter && !slices.Contains(core, n) && (limping == nil || n.role == raft.Leader) {
			limping = n
		}
	}
	if limping == nil || w.chance("limping").IntN(2) == 0 {
		return
	}
	if !limping.hasQuorum(core) {
		return // the core could adopt a configuration in which it is not a quorum
	}
	for _, n := range core {
		delete(w.network.cut, [2]raft.ID{n.id, limping.id})
		delete(w.network.cut, [2]raft.ID{limping.id, n.id})
	}
	limping.paused = w.now
	limping.disk.Stall(w.now + time.Hour)
	w.limping = limping
	w.note(limping.id, "has a stalled disk permanently")
}

// hasQuorum reports whether core is a quorum in the newest configuration of the node's log, with and without the writes
// that wait for the disk.
func (n *node) hasQuorum(core []*node) bool {
	in := func(id raft.ID) bool { return slices.ContainsFunc(core, func(n *node) bool { return n.id == id }) }
	for _, at := range []raft.ConfigurationAt{n.durable.configuration(), n.shadow.configuration()} {
		if at.Index > 0 && !isQuorum(&at.Configuration, in) {
			return false
		}
	}
	return true
}

// resume ends the faults of a node of the core, and starts it if necessary.
func (n *node) resume() {
	n.disk.dead, n.disk.deadline = false, 0
	if !n.up {
		n.start()
		return
	}
	n.turning = false
	n.wake()
	// A write that waited for the stalled disk completes.
	if n.busy {
		n.later(n.life, n.disk.Latency(DiskSync, n.world.now), n.flush)
	}
}

func coreIDs(core []*node) []raft.ID {
	var ids []raft.ID
	for _, n := range core {
		ids = append(ids, n.id)
	}
	return ids
}

// drawCore returns nodes that are a quorum in every possible configuration, or nil if there are none. In most worlds it
// removes random nodes while that remains true.
func (w *World) drawCore() []*node {
	var core []*node
	for _, n := range w.nodes {
		if n.out == "" && len(w.atlas.Lost(n.id)) == 0 && n.durable.last().Index > 0 {
			core = append(core, n)
		}
	}
	if !w.decides(core) {
		return nil
	}
	chance := w.chance("core")
	removals := 2 * len(core)
	if chance.IntN(3) == 0 {
		removals = 0
	}
	for range removals {
		i := chance.IntN(len(core))
		if fewer := slices.Delete(slices.Clone(core), i, i+1); w.decides(fewer) {
			core = fewer
		}
	}
	// Nodes with an older disk are not counted for the quorum, but must catch up.
	for _, n := range w.nodes {
		if n.regain > 0 && n.out == "" && !n.unnoticed && len(w.atlas.Lost(n.id)) == 1 {
			core = append(core, n)
		}
	}
	return core
}

// decides reports whether the nodes are a quorum of the committed configuration and of every later one in their logs.
func (w *World) decides(core []*node) bool {
	if len(core) == 0 {
		return false
	}
	in := func(id raft.ID) bool { return slices.ContainsFunc(core, func(n *node) bool { return n.id == id }) }
	committed := raft.ConfigurationAt{}
	for _, n := range w.nodes {
		for _, at := range n.durable.configurations {
			if at.Index <= raft.Index(len(w.checker.chosen)) && at.Index >= committed.Index {
				e, found := n.durable.entryAt(at.Index)
				if at.Index <= n.durable.base.Index || found && e == w.checker.chosen[at.Index-1].shadowEntry {
					committed = at
				}
			}
		}
	}
	if committed.Index > 0 && !isQuorum(&committed.Configuration, in) {
		return false
	}
	for _, n := range core {
		// A write that waits for the disk may be lost at the next start.
		for _, at := range []raft.ConfigurationAt{n.durable.configuration(), n.shadow.configuration()} {
			if at.Index > committed.Index && !isQuorum(&at.Configuration, in) {
				return false
			}
		}
	}
	return true
}

// missing returns the reason why the core has not recovered yet, except for members that lag, or "".
func (w *World) missing(core []*node, written []int) string {
	leader := leaderOf(core)
	if leader == nil {
		return "no node is the leader"
	}
	for i, c := range w.clients {
		if c.written < written[i]+max(w.options.demand, 1) {
			return fmt.Sprintf("no further write of client %d was acknowledged; node %d is the leader of term %d", i, leader.id, leader.term)
		}
	}
	if members := leader.shadow.configuration().Configuration; members.Joint() {
		return fmt.Sprintf("configuration %v is still joint", members)
	}
	if to := leader.handler.Status().Transferring; to != 0 { // for example because its disk was full
		return fmt.Sprintf("node %d is transferring its leadership to node %d", leader.id, to)
	}
	return ""
}

// lagging describes a member of the core that has not caught up with the leader, or returns "".
func (w *World) lagging(core []*node) string {
	leader := leaderOf(core)
	members := leader.shadow.configuration().Configuration
	// Clients continue to write, so a member needs only the entries that the leader had committed a few message delays
	// ago.
	w.commits = append(w.commits, leader.commit)
	ago := int(4 * w.network.distances.far / livenessInterval)
	if len(w.commits) <= ago {
		return "the leader has not committed long enough"
	}
	commit := w.commits[len(w.commits)-1-ago]
	for _, n := range core {
		if members.Member(n.id) && (!n.up || n.applier.Applied()+convergenceSlack < commit) {
			return fmt.Sprintf("node %d has not caught up with the leader %d: applied %v of %d", n.id, leader.id, n.machine.applied, commit)
		}
	}
	return ""
}

// leaderOf returns the leader of the highest term, or nil.
func leaderOf(nodes []*node) (leader *node) {
	for _, n := range nodes {
		if n.up && n.role == raft.Leader && (leader == nil || n.term > leader.term) {
			leader = n
		}
	}
	return leader
}

// convergenceSlack is the number of entries by which a member of the core may lag while clients write.
const convergenceSlack = 20

// silence is the time after which a leader without contact to a quorum must have stepped down. CheckQuorum (§6.2)
// takes 6T. The rest allows for wrong clocks and delays inside a process.
func (w *World) silence() time.Duration { return 10 * w.timeout() }

// contact records for the checker when a process received messages.
type contact struct {
	// heard contains the time of the last message from each node.
	heard map[raft.ID]time.Duration
	// steady is the time since which the node has been the leader with the same configuration.
	steady        time.Duration
	configuration raft.Index
}

// receive records that a process receives a message.
func (c *contact) receive(now time.Duration, from raft.ID) {
	if c.heard == nil {
		c.heard = map[raft.ID]time.Duration{}
	}
	c.heard[from] = now
}

// ticked checks after each tick of a process that it is not a leader without contact to a quorum. A process that does
// not count its ticks while its disk is stalled would remain the leader (etcd#13527) and prevent the election of
// another one.
func (c *checker) ticked(n *node) {
	w := c.world
	if n.handler.Status().Diverged { // mayRevert permits no second history
		w.fail("one-history", "node %d takes its log for that of another history", n.id)
	}
	silence := w.silence()
	at := n.shadow.configuration()
	if n.role != raft.Leader || n.contact.configuration != at.Index {
		n.contact.steady, n.contact.configuration = w.now, at.Index
		return
	}
	if w.now-max(n.contact.steady, n.paused) < silence {
		return
	}
	heard := func(id raft.ID) bool {
		last, ever := n.contact.heard[id]
		return id == n.id || ever && w.now-last < silence
	}
	w.counts.Checks++
	if !isQuorum(&at.Configuration, heard) {
		w.fail("check-quorum", "node %d is the leader of term %d without contact to a quorum of %v for %v", n.id, n.term, at.Configuration, silence)
	}
}
