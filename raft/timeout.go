package raft

// A candidate whose timeout is shorter than the round trip to the voters ends each election before their votes arrive,
// and its next term also ends the elections of others. Therefore the timeouts depend on the round trip times that the
// driver measures:
//
//   - T of a node is ElectionTicks, or three round trips to the voters that the node needs for a quorum without its
//     nearest peer, if that is longer. The nearest peer may be the failed leader, or may answer without being able to
//     vote.
//   - Append, Heartbeat and Vote contain the sender's T. The receiver uses the larger value until there is another
//     leader, because the interval of a leader's heartbeats depends on the leader's T, and a distant candidate needs
//     time to win.
//   - T doubles, up to a limit, if the votes of a won pre-election do not arrive in time. The near voters may be unable to
//     vote, because their disks are stalled, or all nodes are overloaded.
//   - A peer is alive for T after its last answer, or for three round trips to it if that is longer.
//
// Limit: a working leader is replaced if the bandwidth of its links drops a thousandfold during a large write, because
// its heartbeats wait for seconds behind the packets that it has already sent.

const (
	// tripsPerTimeout is the minimum T in round trips.
	tripsPerTimeout = 3
	// maxRoundTrip bounds the measured round trips in ticks, so that one wrong measurement does not prevent an election
	// for long.
	maxRoundTrip = 200
	// maxElectionTicks bounds Config.ElectionTicks and the timeouts of other nodes.
	maxElectionTicks = 6000
	// maxBackoff bounds T after unfinished elections, as a multiple of Config.ElectionTicks. The limit is higher if a
	// node is distant.
	maxBackoff = 8
	// maxHeartbeats is the maximum number of heartbeats per T.
	maxHeartbeats = 5
)

// roundTrip is the measured distance to another node.
type roundTrip struct {
	id    ID
	ticks int
}

// SetRoundTrip sets the round trip time to another node in ticks, rounded up, or 0 if it is unknown because there is no
// connection. The driver should pass the minimum of the recent measurements: load increases the others.
func (n *Node) SetRoundTrip(id ID, ticks int) {
	ticks = max(0, min(ticks, maxRoundTrip))
	for i := range n.roundTrips {
		if r := &n.roundTrips[i]; r.id == id {
			if r.ticks != ticks {
				r.ticks = ticks
				n.updateTimeout()
			}
			return
		}
	}
	if ticks > 0 && len(n.roundTrips) < MaxMembers {
		n.roundTrips = append(n.roundTrips, roundTrip{id, ticks})
		n.updateTimeout()
	}
}

// roundTripTo returns the round trip time to another node, 0 if it is unknown.
func (n *Node) roundTripTo(id ID) int {
	for _, r := range n.roundTrips {
		if r.id == id {
			return r.ticks
		}
	}
	return 0
}

// ElectionTicks returns the current T of this node in ticks.
func (n *Node) ElectionTicks() int { return n.electionTicks }

// updateTimeout computes T after a change of the round trips, the configuration or adoptedTicks. The election timer
// keeps its relative position between T and 2T.
func (n *Node) updateTimeout() {
	t := max(n.config.ElectionTicks, tripsPerTimeout*n.quorumRoundTrip(), n.adoptedTicks)
	if t < n.electionTicks {
		n.shortenSilence(t)
	}
	if t != n.electionTicks {
		n.timeout = n.timeout * t / n.electionTicks
		n.electionTicks = t
	}
}

// shortenSilence reduces the time since the last answer of each peer by the same factor as T. The longer T caused longer
// intervals between heartbeats, and live peers that were not asked for the shorter T would count as dead.
func (n *Node) shortenSilence(t int) {
	for i := range n.lead.peers {
		p := &n.lead.peers[i]
		silence := n.now - p.ackedAt
		shift := silence - silence*uint64(t)/uint64(n.electionTicks)
		p.ackedAt, p.askedAt = p.ackedAt+shift, min(p.askedAt+shift, n.now)
	}
}

// quorumRoundTrip returns the round trip time to the voters that this node needs for a quorum without the nearest one.
// If they are unknown, it returns the longest known round trip time.
func (n *Node) quorumRoundTrip() int {
	nearest, longest := ID(0), 0
	for _, id := range n.voters {
		if ticks := n.roundTripTo(id); ticks > 0 && id != n.config.ID {
			if nearest == 0 || ticks < n.roundTripTo(nearest) {
				nearest = id
			}
			longest = max(longest, ticks)
		}
	}
	const here = maxRoundTrip + 1
	near := n.configuration().quorum().Committed(func(id ID) uint64 {
		switch ticks := n.roundTripTo(id); {
		case id == n.config.ID:
			return here
		case ticks == 0 || id == nearest:
			return 0
		default:
			return uint64(here - ticks)
		}
	})
	if near == 0 {
		return longest
	}
	return here - int(min(near, here))
}

// adoptTimeout sets the election timeout received from another node.
func (n *Node) adoptTimeout(ticks int) {
	if n.adoptedTicks != ticks {
		n.adoptedTicks = ticks
		n.updateTimeout()
	}
}

// longerTimeout returns T after an election whose votes did not arrive in time.
func (n *Node) longerTimeout() int {
	limit := maxBackoff * n.config.ElectionTicks
	for _, r := range n.roundTrips {
		limit = max(limit, tripsPerTimeout*r.ticks)
	}
	return max(n.electionTicks, min(2*n.electionTicks, limit))
}

// alive reports whether a peer has answered recently.
func (n *Node) alive(p *peer) bool { return n.now-p.ackedAt < n.answerTimeout(p) }

// answerTimeout returns the time within which a live peer answers.
func (n *Node) answerTimeout(p *peer) uint64 {
	return uint64(max(n.electionTicks, tripsPerTimeout*n.roundTripTo(p.id)))
}

// heartbeatTicks returns the interval of heartbeats and of repeated requests.
func (n *Node) heartbeatTicks() int {
	return max(n.config.HeartbeatTicks, n.electionTicks/maxHeartbeats)
}

// IdleTicks returns the number of ticks until the next one that has an effect if no other event occurs before. The
// driver may deliver these ticks late, but must not deliver those of a pause of the process. On a follower they end
// before the election timeout, so that the node can first process a delayed heartbeat.
func (n *Node) IdleTicks() int {
	if n.leader == 0 || n.reads.pending > 0 {
		return 1
	}
	if n.role != Leader {
		return max(1, n.timeout-n.elapsed-n.electionTicks/3)
	}
	if !n.Settled() || n.lead.transferee != 0 {
		return 1
	}
	for i := range n.lead.peers {
		if p := &n.lead.peers[i]; n.commitUnsent(p) || n.alive(p) && p.match() < n.log.last.Index {
			return 1
		}
	}
	return max(1, min(n.heartbeatTicks()-n.heartbeatElapsed, n.electionTicks-n.quorumSilence()))
}

// electionTicksOf returns the T that a message contains, 0 if it contains none.
func electionTicksOf(m Message) int {
	switch m := m.(type) {
	case Append:
		return m.ElectionTicks
	case Heartbeat:
		return m.ElectionTicks
	case Vote:
		return m.ElectionTicks
	}
	return 0
}
