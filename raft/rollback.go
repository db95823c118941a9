package raft

import (
	"fmt"

	"github.com/rsqld/rsqld/raft/internal/tracker"
)

// A disk can return to an older state: a virtual machine is reset to a snapshot, or an administrator restores an old
// copy of the directory. The node then lacks entries that it has acknowledged, and that may therefore be committed. Its
// own disk does not show this. The messages of other nodes do:
//
//   - Each heartbeat contains the newest entry that the node has acknowledged to the leader (Heartbeat.Match). A node
//     that lacks this entry stores it as HardState.Acked, as after damage to its log, and reports the loss. The leader
//     then discards the node's acknowledgements and sends the entries again.
//   - Each heartbeat contains the newest committed entry (Heartbeat.Commit). A node votes only for candidates that hold
//     it, even if the node itself does not.
//   - A node that was the only voter at the time of the copy elects itself again and commits its own entries. A leader
//     whose log conflicts with them sends a snapshot.
//
// If most disks return, the cluster begins a second history and elects leaders for the same terms again. A node with a
// later copy then has foreign entries, whose ids the leader uses for others. Only the leader of a term sends its
// entries, so a follower cannot have more of them than the leader has sent to it. Each answer names the newest one, and
// the leader compares: a delayed answer names fewer, while a follower could not tell a delayed message from a short log.
//
// Limits: foreign entries of an earlier term than the leader's are noticed only if the terms of the logs differ, so the
// state machines must compare their results. A node with a later copy that wins an election replaces the entries that
// its voters do not know to be committed, and continues after those whose ids it has too.
//
// If only the node with the old disk and an unreachable node had stored an entry, its loss remains undetected, and
// the cluster can elect a leader without it.

// newest returns the entry that the log of a leader must reach: the last entry of this log, the one in HardState.Acked,
// or the newest one known to be committed.
func (n *Node) newest() EntryID {
	newest := n.log.last
	for _, id := range [...]EntryID{n.hard.Acked, n.known} {
		if newest.Compare(id) < 0 {
			newest = id
		}
	}
	return newest
}

// repairing reports whether the log lacks entries that this node may have acknowledged.
func (n *Node) repairing() bool { return n.log.last.Compare(n.hard.Acked) < 0 }

// finishRepair clears HardState.Acked when the log has reached it.
func (n *Node) finishRepair() {
	if n.hard.Acked != (EntryID{}) && !n.repairing() {
		n.hard.Acked = EntryID{}
	}
}

// retains reports whether this node holds the entry that it has acknowledged to the leader in this term. Only that
// leader could truncate the log, and it never removes its own entries. If the entry is missing, the disk has lost it.
func (n *Node) retains(leader ID, acked EntryID) bool {
	if acked.Index <= n.log.commit || n.log.holds(acked) {
		return true
	}
	if n.hard.Acked.Compare(acked) < 0 {
		n.hard.Acked = acked
		n.emit(RecordsLost{Acked: acked, Last: n.log.last})
	}
	n.promise(AppendAck{
		Envelope: n.to(leader), Rejected: true, Lost: true, Prev: acked.Index, Hint: n.hint(acked),
	})
	return false
}

var errRival = fmt.Errorf("%w: the leader lacks entries that are committed here", ErrIgnored)

// compareHistory acts if another entry is committed here at the index of a leader's entry. Votes compare only the ends
// of logs, so a node with a later copy can win them from a majority with another history. This node therefore yields
// only to a leader that a majority has chosen by a commit. It deserts any other, and such a majority elects its own.
func (n *Node) compareHistory(leader ID, id EntryID) error {
	switch {
	case n.diverged || id.Index > n.log.commit || !n.log.conflicts(id):
	case n.chosen == n.hard.Term:
		n.diverge(leader)
	default:
		return n.desert(leader)
	}
	return nil
}

// desert makes a leader the rival.
func (n *Node) desert(leader ID) error {
	n.rival, n.known = leader, EntryID{}
	n.becomeFollower(n.hard.Term, 0, "the leader has another history")
	return errRival
}

// lastOfTerm returns the index of the newest entry if it is of the current term, or 0. The base does not count, because
// any node may have sent the snapshot.
func (n *Node) lastOfTerm() Index {
	if n.log.last.Term != n.hard.Term || n.log.last == n.log.base {
		return 0
	}
	return n.log.last.Index
}

// noticeForeign reports whether the lastOfTerm of a peer is an entry that this leader has not sent to it. If so, the
// heartbeats tell the peer.
func (p *peer) noticeForeign(last Index) bool {
	if last <= p.sent {
		return false
	}
	if last > p.foreign {
		p.foreign, p.heartbeatDue = last, true
	}
	return true
}

// diverge records that this node has another history than a leader. That of the leader is authoritative, because a
// majority elected it.
func (n *Node) diverge(leader ID) {
	if !n.diverged {
		n.diverged = true
		n.emit(Diverged{Leader: leader, Committed: n.log.commit})
	}
}

// supersedes reports whether a snapshot that ends with an entry would replace the whole log.
func (n *Node) supersedes(at EntryID) bool { return at.Index > n.log.commit && !n.log.holds(at) }

// requestSnapshot answers an append on a diverged node, as soon as a snapshot can be newer than its commit index.
func (n *Node) requestSnapshot(m Append) error {
	if m.Commit > n.log.commit {
		n.send(AppendAck{Envelope: n.to(m.From), Rejected: true, Diverged: true, Prev: m.Prev.Index, Round: m.Round})
	}
	return fmt.Errorf("%w: %d of term %d has other entries up to %d, which is committed here", ErrIgnored, m.From, m.Term, n.log.commit)
}

// maxPadding is the number of uncommitted entries at which overtake pauses, so that writes do not wait long behind it.
const maxPadding = 4096

// overtake appends empty entries until this log is longer than that of a diverged peer. The index of a state machine
// never decreases, so the peer could otherwise install no snapshot before clients have written enough.
func (n *Node) overtake(last Index) {
	goal := min(last+1, n.log.commit+maxPadding)
	if goal > n.log.last.Index && n.config.Snapshots && n.lead.transferee == 0 && n.lead.leaving == 0 {
		n.lead.append(n, EntryNoop, make([][]byte, goal-n.log.last.Index)...)
	}
}

// onLost handles the message of a peer that has lost acknowledged entries.
func (n *Node) onLost(p *peer, m AppendAck) {
	n.emit(PeerLostRecords{ID: p.id, Acked: p.match()})
	p.acked, p.sentCommit, p.lowest = EntryID{}, 0, false
	p.progress.Forget(uint64(n.log.lastBefore(m.Hint).Index))
}

// onDiverged handles the message of a peer that has committed conflicting entries.
func (n *Node) onDiverged(p *peer) {
	if s := p.progress.State(); s == tracker.Probe || s == tracker.Replicate {
		p.acked, p.sentCommit = EntryID{}, 0
		p.progress.Forget(0)
		n.markStranded(p)
	}
}
