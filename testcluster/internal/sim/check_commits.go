package sim

import (
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// committed checks the entries that a node may apply.
func (c *checker) committed(n *node, index raft.Index) {
	w := c.world
	w.counts.Checks++
	if index <= n.commit {
		w.fail("monotone", "node %d commits %d after %d", n.id, index, n.commit)
	}
	if index > n.durable.last().Index {
		w.fail("applied-is-durable", "node %d applies %d, but its disk contains entries up to %d", n.id, index, n.durable.last().Index)
		return
	}
	for i := n.commit + 1; i <= index; i++ {
		if e, found := n.durable.entryAt(i); found {
			c.addCommitted(n, e)
		}
	}
	n.commit = index
	if role, term, _ := n.handler.Role(); role == raft.Leader && n.cursed == term {
		w.nemesis.firstCommit(n)
	}
}

// addCommitted records a committed entry. If its index was committed before, it must be the same.
func (c *checker) addCommitted(n *node, e shadowEntry) {
	w := c.world
	at := int(e.id.Index) - 1
	switch {
	case at < len(c.chosen):
		if c.chosen[at].shadowEntry != e {
			w.fail("state-machine-safety", "node %d commits %v, but %v was committed at this index", n.id, e.id, c.chosen[at].id)
		}
		return
	case at > len(c.chosen):
		w.fail("state-machine-safety", "node %d commits %v, but the newest committed index is %d", n.id, e.id, len(c.chosen))
		return
	}
	// The first node that commits the entry is the leader, or has learned it from the leader. Its term is at least the
	// term in which the entry was committed.
	c.chosen = append(c.chosen, chosenEntry{shadowEntry: e, term: n.shadow.hard.Term})
	w.counts.Commits++
	c.checkHolders(n, e.id)
	if c.samples++; c.samples%sampleEvery == 0 {
		c.sample()
	}
}

// checkHolders checks an entry that is committed for the first time. It must be on the disks of a quorum that would
// vote for no log without it (fig. 8). A disk that has lost the entry counts if HardState.Acked records the
// acknowledgement, because the node then elects no leader without the entry.
func (c *checker) checkHolders(n *node, e raft.EntryID) {
	w, decided := c.world, c.mayDecide(e)
	// reach reports whether a quorum holds e in logs that end at least at last.
	reach := func(last raft.EntryID) bool {
		return slices.ContainsFunc(decided, func(by raft.Configuration) bool {
			return isQuorum(&by, func(id raft.ID) bool {
				disk := &w.node(id).durable
				return disk.holds(e) && disk.last().Compare(last) >= 0 || disk.hard.Acked.Compare(last) >= 0
			})
		})
	}
	if !reach(e) {
		w.fail("commit-is-durable", "node %d commits %v, which is not on the disks of a quorum of any of %v", n.id, e, decided)
		return
	}
	for _, rival := range w.nodes {
		if last := rival.durable.last(); last.Compare(e) > 0 && !rival.durable.holds(e) && !reach(last) {
			w.fail("commit-is-final", "node %d commits %v, but node %d lacks it and can be elected with %v", n.id, e, rival.id, last)
		}
	}
}

// mayDecide returns the configurations that may commit an entry: the one before it and all later ones, because a
// configuration is active when it is appended. The leader that commits the entry has it in its log, so the
// configurations in logs without it do not count. Two such logs can contain different configurations at the same index.
func (c *checker) mayDecide(id raft.EntryID) (all []raft.Configuration) {
	for _, n := range c.world.nodes {
		if !n.shadow.holds(id) {
			continue
		}
		for i, at := range n.shadow.configurations {
			if i+1 == len(n.shadow.configurations) || n.shadow.configurations[i+1].Index > id.Index {
				all = append(all, at.Configuration)
			}
		}
	}
	return all
}

// applied checks that all state machines apply the same entries and have the same content. executed reports
// whether the entry is a command that was not refused.
func (c *checker) applied(n *node, e *raft.Entry, executed bool) {
	w := c.world
	w.counts.Checks++
	w.trace.mix(uint64(w.now), uint64(n.id), uint64(e.ID.Index), n.machine.chain)
	at := int(e.ID.Index) - 1
	switch {
	case at >= len(c.chosen) || c.chosen[at].id != e.ID || c.chosen[at].hash != mixEntry(0, e):
		w.fail("state-machine-safety", "node %d applies %v, which was not committed at this index", n.id, e.ID)
	case c.chosen[at].chain == 0:
		c.chosen[at].chain = n.machine.chain
		if executed {
			c.values = append(c.values, decode(e.Data).value)
		}
	case c.chosen[at].chain != n.machine.chain:
		w.fail("state-machine-safety", "node %d has different content than other nodes after %v", n.id, e.ID)
	}
}
