package sim

import "github.com/rsqld/rsqld/raft"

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
	// unanswered is the newest entry that a leader has sent to a peer since its last answer to an append.
	unanswered map[route]raft.Index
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
	return &checker{
		world: w, leaders: map[raft.Term]raft.ID{}, seen: map[raft.EntryID]seenEntry{}, intersecting: map[string]bool{},
		unanswered: map[route]raft.Index{},
	}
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
