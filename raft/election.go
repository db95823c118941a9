package raft

import (
	"cmp"
	"fmt"

	"github.com/rsqld/rsqld/raft/quorum"
)

// PreVote (§9.6), CheckQuorum (§6.2) and stickiness (§4.2.3) are always enabled. Any one alone can permanently prevent
// a connected majority from electing a leader: stickiness without CheckQuorum protects a leader that reaches too few
// voters, and both without PreVote allow a node that receives nothing to raise the term repeatedly.

// mayCampaign reports whether this node may start an election. Its log must hold everything that it acknowledged, and
// it must be a voter of the active configuration or of the committed one. A voter whose log ends with its own removal
// may be the only one that the others can elect, because their logs are shorter. It then leads without counting itself
// until the removal is committed (§4.2.2).
func (n *Node) mayCampaign() bool {
	active, committed := n.configurations.active(), n.configurations.activeAt(n.log.commit)
	voter := active.Configuration.Voter(n.config.ID) || committed.Configuration.Voter(n.config.ID)
	return n.fit && voter && n.installing == nil && !n.diverged && n.log.last == n.newest() && n.removedAt <= committed.Index
}

// electionTimeout starts an election if this node may campaign.
func (n *Node) electionTimeout() {
	if n.role == Candidate {
		n.adoptTimeout(n.longerTimeout())
	}
	n.resetTimer()
	if !n.mayCampaign() {
		n.becomeFollower(n.hard.Term, 0, "election timeout")
		return
	}
	if n.onlyVoter() {
		n.campaign(false, "only voter")
		return
	}
	n.preCampaign()
}

// preCampaign asks the voters whether they would vote for this node. It changes no term and no vote on any node.
func (n *Node) preCampaign() {
	n.beginElection(PreCandidate, "election timeout")
	n.count(n.config.ID, true) // a PreVote is not durable state
}

// campaign starts an election in a new term. The node requests votes and counts its own one when that is durable
// (Stable). Otherwise it could campaign again in the same term after a crash, with another log.
func (n *Node) campaign(transfer bool, why string) {
	n.resetTimer()
	n.hard.Term++
	n.hard.Vote = n.config.ID
	n.transferred = transfer
	n.beginElection(Candidate, why)
	n.emit(Voted{Term: n.hard.Term, For: n.config.ID})
}

func (n *Node) beginElection(role Role, why string) {
	n.failReads()
	n.heartbeatElapsed = 0
	n.ballots = map[ID]quorum.Answer{}
	n.setRole(role, 0, why)
	n.askVotes()
}

// askVotes sends a request to every voter that has not answered.
func (n *Node) askVotes() {
	for _, id := range n.voters {
		if id == n.config.ID || n.answer(id) != quorum.Silent {
			continue
		}
		if m := (Vote{Envelope: n.to(id), Last: n.log.last, ElectionTicks: n.electionTicks}); n.role == PreCandidate {
			m.Term, m.Pre = m.Term+1, true
			n.send(m)
		} else {
			m.Transfer = n.transferred
			n.promise(m)
		}
	}
}

// repeatVotes repeats the requests that were not answered. Without it, one lost message would cost an election timeout.
func (n *Node) repeatVotes() {
	if n.role == PreCandidate || n.role == Candidate && n.durable == n.hard {
		n.askVotes()
	}
}

// onVote answers a request for a vote. The decision depends on the log, the vote and the contact with a leader, but not
// on whether the candidate or this node is a voter: this node may lack the newest configuration (etcd#10998). Learners
// answer too.
func (n *Node) onVote(m Vote) error {
	n.sendRemoved(m.From)
	if m.Term > n.hard.Term {
		if !m.Transfer && n.sticky() {
			if m.Pre {
				n.send(VoteAck{Envelope: n.to(m.From), Pre: true})
			}
			return fmt.Errorf("%w: %d requests a vote, but %d is the leader", ErrIgnored, m.From, n.leader)
		}
		if !m.Pre {
			n.becomeFollower(m.Term, 0, "higher term")
		}
	}
	if !n.mayGrant(m) {
		n.send(VoteAck{Envelope: n.to(m.From), Pre: m.Pre})
		return nil
	}
	if m.Pre {
		n.yield(m)
		ack := VoteAck{Envelope: n.to(m.From), Pre: true, Granted: true}
		ack.Term = m.Term
		n.send(ack)
		return nil
	}
	if n.hard.Vote == 0 {
		n.hard.Vote = m.From
		n.emit(Voted{Term: m.Term, For: m.From})
	}
	n.adoptTimeout(max(n.adoptedTicks, m.ElectionTicks))
	n.resetTimer()
	n.promise(VoteAck{Envelope: n.to(m.From), Granted: true})
	return nil
}

// yield ends the pre-election of this node in favor of another pre-candidate with a longer log, or with an equal log
// and a higher id. Two distant nodes often begin before they receive the other's request. Without yield, each would win
// its pre-election, vote for itself and repeat that. The other node may be unable to win, so a node yields only once
// until it knows a leader.
func (n *Node) yield(m Vote) {
	order := cmp.Or(m.Last.Compare(n.log.last), cmp.Compare(m.From, n.config.ID))
	if n.role == PreCandidate && !n.yielded && order > 0 {
		n.yielded = true
		n.becomeFollower(n.hard.Term, 0, "yields to another candidate")
	}
}

// mayGrant reports whether the request may be granted. A repeated request passes the same tests as the first one: the
// log may have changed since the vote (hashicorp/raft#661).
func (n *Node) mayGrant(m Vote) bool {
	if m.Term < n.hard.Term || m.From == n.rival {
		return false
	}
	free := n.hard.Vote == m.From || n.hard.Vote == 0 && n.leader == 0
	if !free && !(m.Pre && m.Term > n.hard.Term) {
		return false
	}
	return m.Last.Compare(n.newest()) >= 0
}

// sticky reports whether this node knows an active leader: itself, or one that sent a message within the minimum
// election timeout.
func (n *Node) sticky() bool {
	return n.role == Leader || n.leader != 0 && n.contact < n.electionTicks
}

// onVoteAck counts an answer. A granted PreVote contains the term of the planned election. Every other answer contains
// the sender's term.
func (n *Node) onVoteAck(m VoteAck) error {
	asked := n.hard.Term
	if m.Pre && m.Granted {
		asked++
	} else if m.Term > n.hard.Term {
		n.becomeFollower(m.Term, 0, "higher term")
		return nil
	}
	role := Candidate
	if m.Pre {
		role = PreCandidate
	}
	// The refusal of a PreVote may have an older term: a PreVote does not change the term of its receiver.
	if n.role != role || m.Term != asked && !(m.Pre && !m.Granted) {
		return fmt.Errorf("%w: vote of %d in term %d", ErrStale, m.From, m.Term)
	}
	n.count(m.From, m.Granted)
	return nil
}

// count records one answer and ends the election if the result is certain. A grant replaces an earlier refusal, because
// it is durable.
func (n *Node) count(id ID, granted bool) {
	switch {
	case !contains(n.voters, id): // not recorded, to bound the map
	case granted:
		n.ballots[id] = quorum.Granted
	case n.answer(id) == quorum.Silent:
		n.ballots[id] = quorum.Refused
	}
	switch n.configuration().quorum().Tally(n.answer) {
	case quorum.Won:
		if n.role == PreCandidate {
			n.campaign(false, "won pre-election")
		} else {
			n.becomeLeader()
		}
	case quorum.Lost:
		n.becomeFollower(n.hard.Term, 0, "lost election")
	}
}

// answer returns the answer of a voter in the current election.
func (n *Node) answer(id ID) quorum.Answer { return n.ballots[id] }

// becomeFollower makes this node a follower of leader (0 if unknown) in term, which is the current or a newer one. The
// vote is cleared only with a new term: a candidate that steps down has voted for itself in its term (CCF#8094).
func (n *Node) becomeFollower(term Term, leader ID, why string) {
	if term > n.hard.Term {
		n.hard.Term, n.hard.Vote = term, 0
	}
	if leader == 0 || leader != n.leader {
		n.failReads()
	}
	if n.role == Leader {
		n.contact = n.quorumSilence()
		n.resign()
	}
	// A follower that only adopts a new term keeps its timer: a candidate that cannot win must not delay other
	// elections.
	if n.role != Follower {
		n.resetTimer()
	}
	n.setRole(Follower, leader, why)
}

// setRole sets role and leader and emits RoleChanged if anything changed.
func (n *Node) setRole(role Role, leader ID, why string) {
	n.role, n.leader = role, leader
	n.yielded = n.yielded && leader == 0
	now := RoleChanged{Role: role, Term: n.hard.Term, Leader: leader}
	if now == n.announced {
		return
	}
	n.announced = now
	now.Why = why
	n.emit(now)
}

// leaderContact records a message from the leader.
func (n *Node) leaderContact() {
	n.contact = 0
	n.resetTimer()
}

// resetTimer restarts the election timer with a random timeout in [T, 2T), to avoid split votes (§3.4).
func (n *Node) resetTimer() {
	n.elapsed = 0
	n.timeout = n.electionTicks + n.random.IntN(n.electionTicks)
}
