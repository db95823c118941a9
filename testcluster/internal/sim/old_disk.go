package sim

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// A disk returns to an older image, as after the restoration of a virtual machine: either the log and the state
// machine, or only the log.
//
// The node loses the record of its later acknowledgements and votes. Only other nodes can still have it. The simulator
// therefore does this only after the cluster has continued without the node: every quorum must contain another node
// with a committed entry of the node's newest term and everything that the node held.

// diskImage is the state of a node's disk and state machine, and the promises that the node had made by then.
type diskImage struct {
	disk     *Disk
	machine  machine
	durable  shadow
	promised promises
}

// oldDisk takes an image of a node, or returns the node to its image.
func (n *nemesis) oldDisk(v *node, chance *rand.Rand) {
	if v.old == nil || len(v.durable.entries) < 3 {
		v.old = v.takeImage()
		return
	}
	n.stop(v, true)
	n.tryRevert(v, chance)
}

// tryRevert returns a stopped node to its image as soon as that is permitted, unless the node starts earlier.
func (n *nemesis) tryRevert(v *node, chance *rand.Rand) {
	w := n.world
	switch {
	case w.calm || v.up || v.old == nil:
	case n.mayRevert(v):
		v.revert(chance.IntN(4) > 0)
		w.counts.OldDisks++
	default:
		w.after(20*time.Millisecond, func() { n.tryRevert(v, chance) })
	}
}

// takeImage returns an image of an intact node, or nil.
func (n *node) takeImage() *diskImage {
	if !n.up || len(n.writing) > 0 || n.restoring || n.unnoticed || len(n.world.atlas.Lost(n.id)) > 0 || n.durable.hard.Acked != (raft.EntryID{}) {
		return nil
	}
	i := &diskImage{disk: n.disk.Durable(), machine: *n.machine, durable: n.durable.clone(), promised: n.promised}
	i.machine.content, i.machine.undo = maps.Clone(n.machine.content), nil
	i.promised.votes = maps.Clone(n.promised.votes)
	return i
}

// mayRevert reports whether the cluster has continued sufficiently without a stopped node.
func (n *nemesis) mayRevert(v *node) bool {
	w, last := n.world, v.durable.last()
	newest := len(w.checker.chosen) - 1
	if v.out != "" || len(v.writing) > 0 || newest < 0 || raft.Index(newest+1) < last.Index {
		return false
	}
	chosen := w.checker.chosen[newest].id
	if chosen.Term < v.durable.hard.Term || !n.mayLose(v, raft.Range{First: v.old.durable.last().Index + 1, Last: math.MaxInt64}) {
		return false
	}
	behind := func(id raft.ID) bool {
		other := w.node(id)
		return other == v || other.out != "" || len(w.atlas.Lost(id)) > 0 || !other.durable.holds(chosen) || other.durable.last().Index < chosen.Index
	}
	for _, other := range w.nodes {
		for _, at := range slices.Concat(other.durable.configurations, other.shadow.configurations, v.old.durable.configurations) {
			if isQuorum(&at.Configuration, behind) {
				return false
			}
		}
	}
	return true
}

// revert returns a stopped node to its image. If whole is set, the state machine returns to it too.
func (n *node) revert(whole bool) {
	w, old := n.world, n.old
	n.old, n.repairing = nil, nil
	w.atlas.Damaged(n.id, raft.Range{First: old.durable.last().Index + 1, Last: math.MaxInt64})
	w.note(n.id, "its disk returns to an image whose log ends at %v instead of %v", old.durable.last(), n.durable.last())
	n.regain = n.durable.last().Index
	n.disk.Revert(old.disk)
	if whole {
		n.machine = &old.machine
	} else {
		n.machine.restored = true // the state machine is ahead of the log
	}
	n.durable, n.shadow, n.promised = old.durable, old.durable.clone(), old.promised
}
