package sim

import "github.com/rsqld/rsqld/raft"

// route names the leader of a term, and one of its peers.
type route struct {
	leader, peer raft.ID
	term         raft.Term
}

// appended checks that a leader sends an entry again only after the peer has answered an append. Without an answer, the
// first copy may still be crossing a slow link. A probe at the base of the log is exempt, because a compaction causes
// it.
//
// The bytes that a peer receives have no such bound here: one lost or overtaken message costs a whole window.
func (c *checker) appended(n *node, m raft.Append) {
	if len(m.Entries) == 0 {
		return
	}
	way := route{m.From, m.To, m.Term}
	first, last := m.Entries[0].ID, m.Entries[len(m.Entries)-1].ID
	if first.Index <= c.unanswered[way] && first.Index != n.handler.Status().First {
		c.world.fail("no-copies", "node %d sends %v to node %d again without an answer", n.id, first, m.To)
	}
	c.unanswered[way] = last.Index
}

// answered records that a process receives the answer to an append.
func (c *checker) answered(m raft.AppendAck) { delete(c.unanswered, route{m.To, m.From, m.Term}) }
