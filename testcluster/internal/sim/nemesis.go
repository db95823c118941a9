package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// actionKind is the kind of a fault or of an administrative operation.
type actionKind int

const (
	actCrash actionKind = iota
	actKill
	actDieWithin
	actCrashAll
	actPause
	actTransfer
	actChange
	actPartition
	actHeal
	actClog
	actStall
	actDiskErrors
	actFull
	actDamage
	actReplaceDisk
	actCompact
	actForget
	actStrand
	actOldDisk
	actionKinds
)

func (k actionKind) String() string {
	return [...]string{"crash", "kill", "die within", "crash all", "pause", "transfer", "change", "partition", "heal", "clog",
		"stall", "disk errors", "full disk", "damage", "replace disk", "compact", "forget", "strand", "old disk"}[k]
}

// nemesis injects faults and changes the configuration of the cluster during the phase of faults.
type nemesis struct {
	world  *World
	chance *rand.Rand
	// actions is the number of actions so far, elections the number of random generators for faults of leaders. total
	// is the sum of the weights.
	actions, elections, total int
}

func newNemesis(w *World) *nemesis {
	n := &nemesis{world: w, chance: w.chance("nemesis")}
	for _, weight := range w.swarm.weights {
		n.total += weight
	}
	if n.total > 0 {
		n.schedule()
	}
	return n
}

func (n *nemesis) schedule() { n.world.after(exponential(n.chance, n.world.swarm.pause), n.act) }

// act executes one action. Its kind and its random parameters depend only on its number, so that Shrink can remove
// others.
func (n *nemesis) act() {
	w := n.world
	if w.calm {
		return
	}
	n.schedule()
	n.actions++
	chance := w.chance(fmt.Sprint("action ", n.actions))
	kind, at := actionKind(0), chance.IntN(n.total)
	for at >= w.swarm.weights[kind] {
		at -= w.swarm.weights[kind]
		kind++
	}
	if w.options.Skip != nil && w.options.Skip(n.actions) {
		return
	}
	w.note(0, "action %d: %v", n.actions, kind)
	n.execute(kind, chance)
}

func (n *nemesis) execute(kind actionKind, chance *rand.Rand) {
	w := n.world
	victim := w.nodes[chance.IntN(len(w.nodes))]
	if l := w.leader(); l != nil && chance.IntN(3) == 0 {
		victim = l
	}
	switch kind {
	case actCrash, actKill:
		n.stop(victim, kind == actCrash)
	case actDieWithin:
		if victim.up {
			w.counts.Crashes++
			victim.disk.DieAfter(chance.IntN(8), chance.IntN(2) == 0)
		}
	case actCrashAll:
		for _, v := range w.nodes {
			n.stop(v, true)
		}
	case actPause:
		victim.paused = w.now + time.Duration(chance.Int64N(int64(10*time.Second)))/time.Duration(1+chance.IntN(20))
	case actTransfer:
		n.transfer(victim, chance)
	case actChange:
		n.change(chance)
	case actPartition:
		n.partition(chance)
	case actForget:
		n.forget(chance)
	case actStrand:
		n.strand(chance)
	case actOldDisk:
		n.oldDisk(victim, chance)
	case actCompact:
		trailing := raft.Index(chance.IntN(3) * chance.IntN(40))
		for _, v := range w.nodes {
			if v.up && chance.IntN(4) > 0 {
				v.compact(v.machine.applied.Index - min(v.machine.applied.Index, trailing))
			}
		}
	case actHeal:
		w.network.heal()
	case actClog:
		other := w.nodes[chance.IntN(len(w.nodes))]
		w.network.clogged[[2]raft.ID{victim.id, other.id}] = w.now + time.Duration(chance.Int64N(int64(5*time.Second)))
	default:
		n.diskFault(kind, victim, chance)
	}
}

// elected schedules a fault of a new leader: it stops, loses one or both directions of its connections, or reaches only
// one node.
func (n *nemesis) elected(leader *node) {
	w := n.world
	n.elections++
	chance := w.chance(fmt.Sprint("election ", n.elections))
	if w.calm || !happens(chance, w.swarm.curse) {
		return
	}
	after := exponential(chance, w.swarm.curseAfter)
	if chance.IntN(2) == 0 {
		// The fault occurs after the leader's first commit.
		leader.cursed = leader.term
		return
	}
	leader.later(leader.life, after, func() { n.curse(leader, chance) })
}

// firstCommit schedules the fault of a leader that has committed for the first time in its term.
func (n *nemesis) firstCommit(leader *node) {
	n.elections++
	chance := n.world.chance(fmt.Sprint("election ", n.elections))
	leader.cursed = 0
	leader.later(leader.life, time.Duration(chance.Int64N(int64(100*time.Microsecond))), func() { n.curse(leader, chance) })
}

func (n *nemesis) curse(leader *node, chance *rand.Rand) {
	w := n.world
	if w.calm {
		return
	}
	kind := chance.IntN(5)
	w.note(leader.id, "gets the fault %d of a new leader", kind)
	if kind < 2 {
		n.stop(leader, kind == 0)
		return
	}
	w.counts.Partitions++
	spared := w.nodes[chance.IntN(len(w.nodes))]
	for _, other := range w.nodes {
		if other == leader || kind == 4 && other == spared {
			continue
		}
		w.network.cut[[2]raft.ID{leader.id, other.id}] = kind != 2
		w.network.cut[[2]raft.ID{other.id, leader.id}] = kind != 3
	}
	w.after(exponential(chance, time.Second), w.network.heal)
}

func (n *nemesis) stop(v *node, power bool) {
	if v.up {
		n.world.counts.Crashes++
		v.end(power)
	}
}

// settledConfiguration returns the configuration of all logs, if it is the same everywhere and not joint.
func (w *World) settledConfiguration() (raft.Configuration, bool) {
	newest := raft.ConfigurationAt{}
	for _, n := range w.nodes {
		if at := n.shadow.configuration(); at.Index > newest.Index {
			newest = at
		}
	}
	for _, id := range newest.Configuration.Voters {
		n := w.node(id)
		if n.out == "" && (n.shadow.configuration().Index != newest.Index || n.commit < newest.Index) {
			return raft.Configuration{}, false
		}
	}
	return newest.Configuration, newest.Index > 0 && !newest.Configuration.Joint()
}

// leader returns the running leader with the highest term, or nil.
func (w *World) leader() *node { return leaderOf(w.nodes) }

func (n *nemesis) transfer(to *node, chance *rand.Rand) {
	id := to.id
	if chance.IntN(3) == 0 {
		id = 0
	}
	n.world.transfer(id)
}

// transfer makes the leader transfer its leadership.
func (w *World) transfer(to raft.ID) {
	if l := w.leader(); l != nil {
		l.handler.Transfer(&replica.Transfer{To: to, Done: func(error) {}})
		l.handler.Process()
		l.check()
	}
}

// partition blocks directions of connections: around one node, between two groups, or at random.
func (n *nemesis) partition(chance *rand.Rand) {
	w := n.world
	w.counts.Partitions++
	side := make([]bool, len(w.nodes)+1)
	for i := range side {
		side[i] = chance.IntN(2) == 0
	}
	if chance.IntN(3) == 0 {
		clear(side)
		side[1+chance.IntN(len(w.nodes))] = true
	}
	anywhere, oneWay, density := chance.IntN(3) == 0, chance.IntN(3) == 0, chance.Float64()
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			across := side[a.id] != side[b.id]
			if anywhere {
				across = chance.Float64() < density
			}
			if a != b && across && !(oneWay && side[a.id]) {
				w.network.cut[[2]raft.ID{a.id, b.id}] = true
			}
		}
	}
	w.after(exponential(chance, 3*time.Second), w.network.heal)
}

// strand disconnects a leader that has entries of its own. In half of the cases, the logs of the other nodes are
// compacted beyond the last common entry. The old leader then needs a snapshot, and its log conflicts with the log
// after the snapshot. In the other cases, the other nodes truncate its entries, which may contain a change of the
// configuration.
func (n *nemesis) strand(chance *rand.Rand) {
	w := n.world
	leader := w.leader()
	if leader == nil {
		return
	}
	w.counts.Partitions++
	for _, other := range w.nodes {
		if other != leader {
			w.network.cut[[2]raft.ID{leader.id, other.id}] = true
			w.network.cut[[2]raft.ID{other.id, leader.id}] = true
		}
	}
	if chance.IntN(2) == 0 {
		n.change(chance)
	}
	compacts := chance.IntN(2) == 0
	w.after(T+exponential(chance, T), func() {
		if w.calm || w.violation != nil {
			return
		}
		for _, v := range w.nodes {
			if compacts && v.up && v != leader {
				v.compact(v.machine.applied.Index)
			}
		}
		w.network.heal()
	})
}

// change proposes a change of the configuration for one or several nodes.
func (n *nemesis) change(chance *rand.Rand) {
	w := n.world
	l := w.leader()
	if l == nil {
		return
	}
	c := l.shadow.configuration().Configuration
	var m raft.Membership
	for range 1 + chance.IntN(3)*chance.IntN(2) {
		n.addChange(&m, &c, chance)
	}
	if !n.safe(&c, &m) {
		return
	}
	l.propose(&replica.Proposal{Membership: &m, Done: func(replica.Applied, error) {}})
}

// maxNodes is the maximum number of nodes in a world, including removed ones.
const maxNodes = 12

// addChange adds the change of one node to m. It removes a failed node, if there is one. Otherwise it adds a new node,
// or promotes, demotes or removes a member.
func (n *nemesis) addChange(m *raft.Membership, c *raft.Configuration, chance *rand.Rand) {
	w := n.world
	var out raft.ID
	for _, id := range c.Members() {
		if w.node(id).out != "" {
			out = id
		}
	}
	named := slices.Concat(m.AddLearners, m.Promote, m.Demote, m.Remove)
	free := func(id ...raft.ID) []raft.ID {
		return slices.DeleteFunc(slices.Clone(id), func(id raft.ID) bool { return slices.Contains(named, id) })
	}
	voters, learners := free(c.Voters...), free(c.Learners...)
	pick := func(ids []raft.ID) []raft.ID { return []raft.ID{ids[chance.IntN(len(ids))]} }
	switch {
	case out != 0 && len(free(out)) > 0:
		m.Remove = append(m.Remove, out)
	case chance.IntN(3) == 0 && len(w.nodes) < maxNodes && len(c.Members()) < maxVoters+2:
		joined := w.addNode()
		joined.createLog(nil)
		joined.start()
		m.AddLearners = append(m.AddLearners, joined.id)
	case chance.IntN(2) == 0 && len(learners) > 0:
		m.Promote = append(m.Promote, pick(learners)...)
	case chance.IntN(2) == 0 && len(voters) > 1 && len(c.Voters) > 2:
		m.Demote = append(m.Demote, pick(voters)...)
	case len(voters) > 1 && len(c.Voters) > 2:
		m.Remove = append(m.Remove, pick(voters)...)
	}
}

// safe reports whether a majority of the voters is intact before and after a change. If an administrator made lost
// nodes the majority, the cluster would end, and no protocol could prevent it.
func (n *nemesis) safe(c *raft.Configuration, m *raft.Membership) bool {
	w := n.world
	next := slices.DeleteFunc(slices.Concat(c.Voters, m.Promote), func(id raft.ID) bool {
		return slices.Contains(m.Remove, id) || slices.Contains(m.Demote, id)
	})
	alive := func(voters []raft.ID) bool {
		lost := 0
		for _, id := range voters {
			if w.node(id).out != "" || len(w.atlas.Lost(id)) > 0 {
				lost++
			}
		}
		return lost <= (len(voters)-1)/2
	}
	return len(next) > 0 && alive(next) && alive(c.Voters)
}
