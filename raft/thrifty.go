package raft

import "github.com/rsqld/rsqld/raft/tracker"

// A message and a sync cost much more than an entry, and a leader needs the answers of only one quorum. A thrifty leader
// (Config.Thrifty; Moraru et al., There Is More Consensus in Egalitarian Parliaments, SOSP 2013) therefore sends each batch
// immediately only to the peers that have formed the previous quorum. The other peers are spare. They receive one append
// per tick, which contains all new entries. The same rule applies to read rounds, with a quorum of their own: a peer with a
// slow disk can still confirm reads quickly.
//
// For a spare peer this is a delay of messages, which does not affect safety. If a peer of the quorum fails or becomes slow,
// one batch waits for the next tick. A spare peer then answers first and replaces it. A leader with at most one batch per
// tick delays nothing.

// maxDeferredEntries and maxDeferredBytes bound the entries that wait for a spare peer. Larger appends would save little.
const (
	maxDeferredEntries = 128
	maxDeferredBytes   = 64 << 10
)

// defersEntries reports whether the entries that a peer lacks wait for the next tick.
func (n *Node) defersEntries(p *peer) bool {
	urgent := p.expecting || p.appendDue || p.id == n.lead.transferee
	current := p.progress.State() == tracker.Replicate && p.next() >= n.log.tailFirst() && p.next() <= n.log.last.Index
	if !p.spareForEntries || p.sentAt != n.now || urgent || !current {
		return false
	}
	limit := min(maxDeferredBytes, n.config.MaxMessageBytes)
	entries, bytes := n.log.slice(p.next(), limit)
	return len(entries) <= maxDeferredEntries && bytes <= limit && entries[len(entries)-1].ID == n.log.last
}

// defersRound reports whether the heartbeat with the newest read round waits for the next tick.
func (n *Node) defersRound(p *peer) bool { return p.spareForReads && p.roundAt == n.now }

// markSpareForEntries marks the peers without which a quorum holds the entry at index. Learners are in no quorum.
func (n *Node) markSpareForEntries(index Index) {
	for i := range n.lead.peers {
		p := &n.lead.peers[i]
		p.spareForEntries = n.config.Thrifty && (p.match() < index || !contains(n.voters, p.id))
	}
}

// markSpareForReads marks the peers without which a quorum has confirmed a read round.
func (n *Node) markSpareForReads(round uint64) {
	for i := range n.lead.peers {
		p := &n.lead.peers[i]
		p.spareForReads = n.config.Thrifty && p.round < round
	}
}

// clearSpares ends all delays, because the peers that have formed the previous quorums may not form the next ones.
func (n *Node) clearSpares() {
	for i := range n.lead.peers {
		p := &n.lead.peers[i]
		p.spareForEntries, p.spareForReads = false, false
	}
}
