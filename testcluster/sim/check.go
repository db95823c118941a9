package sim

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
	"github.com/rsqld/rsqld/raft/wal"
)

// checker compares everything that nodes write, send, commit and apply with the invariants. The cost of a check depends
// on the size of the change and not on that of the log.
type checker struct {
	world *World

	// leaders contains the leader of each term.
	leaders map[raft.Term]raft.ID
	// seen contains a description of each entry that any node has written.
	seen map[raft.EntryID]seenEntry
	// chosen contains the entries that any node has committed, from index 1 on.
	chosen []chosenEntry
	// intersecting contains the pairs of configurations whose quorums were checked.
	intersecting map[string]bool
	// values contains the values of all executed writes in order.
	values []uint64
	// core contains the nodes that must make progress in the liveness phase.
	core map[raft.ID]bool
	// samples is the number of commits. It determines when the disks are read.
	samples int
}

// seenEntry describes an entry: the hash of its content, the entry before it, and its configuration, if it has one.
type seenEntry struct {
	hash          uint64
	before        raft.EntryID
	configuration *raft.Configuration
}

// chosenEntry is a committed entry. term is the term of the first node that committed it. Every leader of a later term
// must hold it.
type chosenEntry struct {
	shadowEntry
	term raft.Term
	// chain is the hash of all entries up to this one on the first node that applied it, or zero.
	chain uint64
}

// sampleEvery is the number of commits between two checks of the content of the disks.
const sampleEvery = 400

func newChecker(w *World) *checker {
	return &checker{world: w, leaders: map[raft.Term]raft.ID{}, seen: map[raft.EntryID]seenEntry{}, intersecting: map[string]bool{}}
}

// process checks the role and the term of a process after an event.
func (c *checker) process(n *node) {
	role, term, _ := n.handler.Role()
	if role == n.role && term == n.term {
		return
	}
	w := c.world
	w.counts.Checks++
	w.trace.mix(uint64(w.now), uint64(n.id), uint64(role), uint64(term))
	w.note(n.id, "is %v of term %d, log ends at %v, commit %d", role, term, n.shadow.last(), n.commit)
	if term < n.term {
		w.fail("monotone", "node %d changes from term %d back to %d", n.id, n.term, term)
	}
	n.role, n.term = role, term
	if role == raft.Leader {
		c.elected(n)
	}
}

// elected checks election safety and leader completeness (paper fig. 3).
func (c *checker) elected(n *node) {
	w := c.world
	w.counts.Elections++
	if other, known := c.leaders[n.term]; known && other != n.id {
		w.fail("election-safety", "nodes %d and %d lead term %d", other, n.id, n.term)
	}
	c.leaders[n.term] = n.id
	w.nemesis.elected(n)
	for i := len(c.chosen) - 1; i >= 0; i-- {
		e := &c.chosen[i]
		if e.term >= n.term {
			continue
		}
		// One comparison is sufficient because of log matching.
		if !n.shadow.holds(e.id) {
			w.fail("leader-completeness", "node %d leads term %d without %v, committed in term %d; its log ends at %v",
				n.id, n.term, e.id, e.term, n.shadow.last())
		}
		break
	}
}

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

// sent checks that everything that a message promises is on the disk of its sender, and records the promise.
func (c *checker) sent(n *node, m raft.Message) {
	w, p := c.world, &n.promised
	w.counts.Checks++
	term := m.Header().Term
	switch m := m.(type) {
	case raft.Vote:
		if m.Pre {
			term--
			break
		}
		c.vote(n, m.Term, n.id)
	case raft.VoteAck:
		switch {
		case m.Pre && m.Granted:
			term = 0 // a granted PreVote contains the term of the planned election
		case m.Granted:
			c.vote(n, m.Term, m.To)
		}
	case raft.AppendAck:
		if !m.Rejected {
			c.acknowledged(n, m)
		}
	}
	if term > n.durable.hard.Term {
		w.fail("promises-are-durable", "node %d sends %T of term %d, but its disk contains term %d", n.id, m, term, n.durable.hard.Term)
	}
	p.term = max(p.term, term)
}

func (c *checker) vote(n *node, term raft.Term, candidate raft.ID) {
	// A later term on the disk also prevents another vote in this term.
	if hard := n.durable.hard; hard.Term < term || hard.Term == term && hard.Vote != candidate {
		c.world.fail("promises-are-durable", "node %d votes for %d in term %d, but its disk contains %+v", n.id, candidate, term, hard)
	}
	if other, voted := n.promised.votes[term]; voted && other != candidate {
		c.world.fail("promises-survive", "node %d votes for %d and for %d in term %d", n.id, other, candidate, term)
	}
	n.promised.votes[term] = candidate
}

func (c *checker) acknowledged(n *node, m raft.AppendAck) {
	if m.Term < n.durable.hard.Term {
		// This is a late answer. The same write may contain a truncation of the acknowledged entry in a later term.
		return
	}
	if last := n.durable.last().Index; m.Match > last {
		c.world.fail("promises-are-durable", "node %d acknowledges %d, but its disk contains entries up to %d", n.id, m.Match, last)
	}
	// The promise is the newest acknowledged entry, not the newest index.
	if e, found := n.durable.entryAt(m.Match); found && e.id.Compare(n.promised.acked) > 0 {
		n.promised.acked = e.id
	}
}

// written records a durable write. Entries that it truncates were never committed.
func (c *checker) written(n *node, write *raft.Write) {
	if from := write.TruncateFrom; from != 0 && from <= n.promised.acked.Index {
		n.promised.acked = raft.EntryID{}
		if e, found := n.durable.entryAt(from - 1); found {
			n.promised.acked = e.id
		}
	}
}

// recovered checks the log that a process finds on its disk. It must contain all completed writes, and the write that
// was interrupted completely or not at all.
func (c *checker) recovered(n *node, found *wal.Recovered) {
	w := c.world
	w.counts.Checks++
	if n.durable.repaired {
		// The repair has determined the hard state. The checks below ensure that it breaks no promise.
		n.durable.hard, n.durable.repaired = found.HardState, false
	}
	why := n.durable.differs(found.HardState, &found.Log)
	if why != "" && len(n.writing) > 0 {
		done := n.durable.clone()
		for _, write := range n.writing {
			done.apply(w, write)
		}
		writing := n.writing
		if other := done.differs(found.HardState, &found.Log); other == "" {
			n.durable, why = done, ""
			for _, write := range writing {
				c.written(n, write)
			}
		}
	}
	n.writing = nil
	if why != "" {
		w.fail("promises-survive", "node %d starts with a different log than it has written: %s", n.id, why)
		return
	}
	n.shadow = n.durable.clone()
	// The process has read the whole log.
	n.unnoticed = false
	n.heal()
	if newest := newer(found.Log.Last, found.HardState.Acked); newest.Compare(n.promised.acked) < 0 {
		w.fail("promises-survive", "node %d has acknowledged %v, but starts with a log up to %v that does not record this", n.id,
			n.promised.acked, found.Log.Last)
	}
	if found.HardState.Term < n.promised.term {
		w.fail("promises-survive", "node %d has sent term %d, but starts with %d", n.id, n.promised.term, found.HardState.Term)
	}
	if n.machine.applied.Index > found.Log.Last.Index && !n.machine.restored {
		w.fail("promises-survive", "node %d has applied %v, but its log ends at %v", n.id, n.machine.applied, found.Log.Last)
	}
}

// repaired updates the expected log after a repair. All entries that the repair keeps must have been written before.
func (c *checker) repaired(n *node, done *wal.Repaired) {
	d := &n.durable
	if len(n.writing) > 0 {
		// The result of the repair shows how much of these writes is on the disk.
		for _, write := range n.writing {
			d.apply(c.world, write)
			c.written(n, write)
		}
		n.writing = nil
	}
	last := done.Last
	var restored []raft.EntryID // truncated entries that the repair has restored, newest first
	for last.Index > done.Base.Index && !d.holds(last) {
		e, known := c.seen[last]
		if !known {
			c.world.fail("promises-survive", "node %d repairs its log up to %v, but no node has written %v", n.id, done.Last, last)
			return
		}
		restored, last = append(restored, last), e.before
	}
	d.rebase(done.Base, last)
	for _, id := range slices.Backward(restored) {
		e := c.seen[id]
		d.entries = append(d.entries, shadowEntry{id, e.hash})
		if e.configuration != nil {
			d.configurations = append(d.configurations, raft.ConfigurationAt{Index: id.Index, Configuration: *e.configuration})
		}
	}
	d.hard = raft.HardState{}
	d.repaired = true
}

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

// addCommitted records a committed entry. When it is committed for the first time, it must be on the disks of a quorum.
// Later it must be the same. A disk that has lost the entry counts if HardState.Acked records the acknowledgement,
// because the node then elects no leader without the entry.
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
	held := func(id raft.ID) bool {
		disk := &w.node(id).durable
		return disk.holds(e.id) || disk.hard.Acked.Compare(e.id) >= 0
	}
	if decided := c.mayDecide(e.id); !slices.ContainsFunc(decided, func(by raft.Configuration) bool { return isQuorum(&by, held) }) {
		w.fail("commit-is-durable", "node %d commits %v, which is not on the disks of a quorum of any of %v", n.id, e.id, decided)
	}
	if c.samples++; c.samples%sampleEvery == 0 {
		c.sample()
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

// sample compares the durable content of every disk with the expected log.
func (c *checker) sample() {
	for _, n := range c.world.nodes {
		if n.out == "" && len(n.writing) == 0 && len(c.world.atlas.Lost(n.id)) == 0 {
			c.checkDisk(n)
		}
	}
}

func (c *checker) checkDisk(n *node) {
	o := n.options()
	o.Files = n.disk.Durable().Mount()
	log, found, err := wal.Open(o)
	if err != nil {
		c.world.fail("promises-are-durable", "node %d could not start with the durable content of its disk: %v", n.id, err)
		return
	}
	if why := n.durable.differs(found.HardState, &found.Log); why != "" {
		c.world.fail("promises-are-durable", "node %d would start with a different log than it has written: %s", n.id, why)
	}
	if err := log.Close(); err != nil {
		c.world.fail("promises-are-durable", "closing the log of node %d: %v", n.id, err)
	}
	c.world.counts.Checks++
}

// finish checks the results of the clients, and all disks.
func (c *checker) finish() {
	w := c.world
	c.sample()
	if err := w.history.CheckOnce(c.values); err != nil {
		w.fail("exactly-once", "%v", err)
	}
	if err := w.history.CheckLinearizable(c.values); err != nil {
		w.fail("linearizable", "%v", err)
	}
	w.counts.Checks += 2
}

// newer returns the newer one of two entries.
func newer(a, b raft.EntryID) raft.EntryID {
	if a.Compare(b) < 0 {
		return b
	}
	return a
}
