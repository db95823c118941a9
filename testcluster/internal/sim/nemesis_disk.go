package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// diskFault injects a fault into a disk.
func (n *nemesis) diskFault(kind actionKind, v *node, chance *rand.Rand) {
	w := n.world
	switch kind {
	case actStall:
		v.disk.Stall(w.now + time.Duration(chance.Int64N(int64(60*time.Second)))/time.Duration(1+chance.IntN(60)))
	case actDiskErrors:
		v.disk.SetFaults(Faults{Read: 0.02 * chance.Float64(), Write: 0.02 * chance.Float64(), Sync: 0.02 * chance.Float64(),
			Drop: chance.Float64(), Flip: 0.1 * chance.Float64()})
		w.after(exponential(chance, 2*time.Second), func() { v.disk.SetFaults(Faults{}) })
	case actFull:
		v.disk.SetCapacity(v.disk.Used() + chance.IntN(4*int(w.swarm.segment)))
		w.after(exponential(chance, 3*time.Second), func() { v.disk.SetCapacity(0) })
	case actDamage:
		if !n.damage(v, chance) {
			return
		}
		// The damage remains undetected until the log is read.
		v.later(v.life, exponential(chance, 300*time.Millisecond), func() { n.stop(v, chance.IntN(4) > 0) })
	case actReplaceDisk:
		if v.out != "" || chance.IntN(5) > 0 || !n.mayLose(v, Everything) {
			return
		}
		w.atlas.Damaged(v.id, Everything)
		n.stop(v, true)
		v.disk.Replace()
		w.note(v.id, "has an empty disk")
	}
	w.counts.DiskFaults++
}

// mayLose reports whether every entry remains intact on a majority if a node loses a range. It returns false during a
// change of the members, which could make a minority the majority.
func (n *nemesis) mayLose(v *node, lost raft.Range) bool {
	w := n.world
	for _, other := range w.nodes {
		if slices.ContainsFunc(other.proposals, func(p *replica.Proposal) bool { return p.Membership != nil }) {
			return false // a paused process may still propose a change
		}
	}
	configuration, settled := w.settledConfiguration()
	return settled && w.atlas.SetVoters(configuration.Voters) && w.atlas.May(v.id, lost)
}

// newestSegment returns the name of the log file with the newest entries.
func (n *node) newestSegment() (newest string) {
	n.disk.files(n.disk.root.dir, func(name string, _ *inode) {
		if strings.HasSuffix(name, ".wal") {
			newest = max(newest, name)
		}
	})
	return newest
}

// damage damages durable data on a node's disk if every entry remains intact on a majority.
func (n *nemesis) damage(v *node, chance *rand.Rand) bool {
	part := logDir[1:] + "/" // Settled uses paths from the root
	if chance.IntN(3) > 0 {
		part = v.newestSegment()
	}
	damage, found := v.disk.Settled(part)
	lost := LostBy(damage.Name)
	if !found || v.out != "" || !n.mayLose(v, lost) {
		return false
	}
	n.world.atlas.Damaged(v.id, lost)
	v.disk.Inflict(damage)
	v.unnoticed = true
	n.world.note(v.id, "suffers %v", damage)
	return true
}

// forget tests damage to a committed entry on as few nodes as possible. It disconnects a minority for some time,
// damages the log of a node that has the newer entries, and stops the other nodes that have them. The remaining nodes
// must not elect a leader without these entries.
func (n *nemesis) forget(chance *rand.Rand) {
	w := n.world
	var up []*node
	for _, v := range w.nodes {
		if v.up && v.shadow.configuration().Configuration.Voter(v.id) {
			up = append(up, v)
		}
	}
	if len(up) < 3 {
		return
	}
	chance.Shuffle(len(up), func(i, j int) { up[i], up[j] = up[j], up[i] })
	behind := up[:(len(up)-1)/2]
	forgetful := up[len(behind)]
	for _, b := range behind {
		for _, other := range w.nodes {
			w.network.cut[[2]raft.ID{b.id, other.id}] = true
			w.network.cut[[2]raft.ID{other.id, b.id}] = true
		}
	}
	w.counts.Partitions++
	w.after(exponential(chance, 500*time.Millisecond), func() {
		if w.calm || w.violation != nil {
			return
		}
		w.network.heal()
		// Settled avoids sectors where damage cannot be distinguished from an interrupted write.
		if n.damage(forgetful, chance) {
			w.counts.DiskFaults++
		}
		n.stop(forgetful, true)
		for _, v := range up[len(behind)+1:] {
			n.stop(v, chance.IntN(2) == 0)
		}
		// The nodes that still have the entry start later than the damaged one.
		forgetful.start()
		forgetful.check()
	})
}
