package sim

import (
	"slices"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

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
	case raft.Append:
		c.appended(n, m)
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

// newer returns the newer one of two entries.
func newer(a, b raft.EntryID) raft.EntryID {
	if a.Compare(b) < 0 {
		return b
	}
	return a
}
