package sim

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
)

// queued checks a write before it is applied to the shadow: log matching, leader append-only, no truncation of
// committed entries, and at most one uncommitted configuration.
func (c *checker) queued(n *node, write *raft.Write) {
	w := c.world
	w.counts.Checks++
	role, _, _ := n.handler.Role()
	// If role and term changed at the same time, the role of the handler is older than the write. Then the terms
	// differ.
	leads := role == raft.Leader && write.HardState.Term == n.term
	if write.TruncateFrom != 0 {
		if leads && write.TruncateFrom <= n.shadow.last().Index {
			w.fail("leader-append-only", "node %d leads term %d and truncates its log at %d", n.id, n.term, write.TruncateFrom)
		}
		if write.TruncateFrom <= n.commit {
			w.fail("state-machine-safety", "node %d truncates its log at %d, but its commit index is %d", n.id, write.TruncateFrom, n.commit)
		}
		c.checkTruncation(n, write)
	}
	if write.HardState.Term < n.shadow.hard.Term {
		w.fail("monotone", "node %d writes term %d after %d", n.id, write.HardState.Term, n.shadow.hard.Term)
	}
	before, open := n.shadow.last(), n.shadow.configuration()
	if base := write.Snapshot; base != nil && !n.shadow.holds(base.Applied) {
		before, open = base.Applied, raft.ConfigurationAt{Index: base.ConfigurationIndex, Configuration: base.Configuration}
	}
	if from := write.TruncateFrom; from != 0 && from <= before.Index {
		before = raft.EntryID{Index: from - 1}
		if e, found := n.shadow.entryAt(from - 1); found {
			before = e.id
		} else if from-1 == n.shadow.base.Index {
			before = n.shadow.base
		}
	}
	for i := range write.Entries {
		e := &write.Entries[i]
		c.checkMatching(n, e, before)
		before = e.ID
		if e.Kind == raft.EntryConfiguration {
			open = c.reconfigured(n, e, open, leads)
		}
	}
}

// checkTruncation checks that a write removes no committed entry. A leader of an earlier term than the one in which the
// entry was committed may remove it from nodes that were not part of the quorum.
func (c *checker) checkTruncation(n *node, write *raft.Write) {
	from := write.TruncateFrom
	if from > raft.Index(len(c.chosen)) {
		return
	}
	chosen := &c.chosen[from-1]
	if e, found := n.shadow.entryAt(from); found && e.id == chosen.id && write.HardState.Term >= chosen.term {
		c.world.fail("state-machine-safety", "node %d truncates %v in term %d, but it was committed in term %d", n.id, e.id,
			write.HardState.Term, chosen.term)
	}
}

// checkMatching checks that an entry has the same content and the same predecessor on all nodes.
func (c *checker) checkMatching(n *node, e *raft.Entry, before raft.EntryID) {
	hash := mixEntry(0, e)
	old, known := c.seen[e.ID]
	switch {
	case !known:
		c.seen[e.ID] = seenEntry{hash: hash, before: before}
	case old.hash != hash:
		c.world.fail("log-matching", "node %d writes %v with different content than another node", n.id, e.ID)
	case old.before != before:
		c.world.fail("log-matching", "node %d writes %v after %v, but on another node it follows %v", n.id, e.ID, before, old.before)
	}
}

// reconfigured checks a new configuration: its quorums intersect with those of the previous one, and a leader has
// committed the previous one.
func (c *checker) reconfigured(n *node, e *raft.Entry, before raft.ConfigurationAt, leads bool) raft.ConfigurationAt {
	w := c.world
	next, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		w.fail("contiguous-writes", "entry %v contains no valid configuration: %v", e.ID, err)
		return before
	}
	seen := c.seen[e.ID]
	seen.configuration = &next
	c.seen[e.ID] = seen
	if leads && before.Index > n.handler.Status().Commit {
		w.fail("one-open-configuration", "node %d changes the configuration at %d, but that of %d is not committed", n.id,
			e.ID.Index, before.Index)
	}
	if !before.Configuration.Empty() {
		c.checkQuorums(before.Configuration, next)
	}
	w.note(n.id, "writes configuration %v at %d", next, e.ID.Index)
	return raft.ConfigurationAt{Index: e.ID.Index, Configuration: next}
}

// checkQuorums checks that every quorum of a and every quorum of b have a node in common.
func (c *checker) checkQuorums(a, b raft.Configuration) {
	pair := fmt.Sprint(a.Voters, a.Outgoing, b.Voters, b.Outgoing)
	if c.intersecting[pair] {
		return
	}
	c.intersecting[pair] = true
	c.world.counts.ConfigChanges++
	all := slices.Concat(a.Voters, a.Outgoing, b.Voters, b.Outgoing)
	slices.Sort(all)
	all = slices.Compact(all)
	// If a set is a quorum of a, its complement must not be one of b.
	for set := range 1 << len(all) {
		in := func(id raft.ID) bool { i, _ := slices.BinarySearch(all, id); return set>>i&1 == 1 }
		if isQuorum(&a, in) && isQuorum(&b, func(id raft.ID) bool { return !in(id) }) {
			c.world.fail("quorums-intersect", "%v and %v have disjoint quorums", a, b)
			return
		}
	}
}

// isQuorum reports whether the nodes for which in returns true are a quorum of a configuration.
func isQuorum(c *raft.Configuration, in func(raft.ID) bool) bool {
	return quorum.Joint[raft.ID]{Incoming: c.Voters, Outgoing: c.Outgoing}.Tally(func(id raft.ID) quorum.Answer {
		if in(id) {
			return quorum.Granted
		}
		return quorum.Refused
	}) == quorum.Won
}
