package cluster

import (
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Clients choose their nodes by the roster. It contains only what this node knows anyway, and costs no message between nodes. A
// client asks a member itself before it sends sessions there.

// silenceTime is the time without contact after which a member is cut off. It exceeds the duration of an election.
const silenceTime = time.Second

// Roster returns the members for a client.
func (pr *Progress) Roster() (members []*sqlpb.Member) {
	status := pr.replica.Status()
	for _, m := range pr.cluster.Members() {
		members = append(members, &sqlpb.Member{Id: uint64(m.ID), Name: m.Name, Address: m.Address,
			Learner: status.Configuration.Learner(m.ID), Ready: new(pr.seemsReady(m.ID, &status))})
	}
	return members
}

// seemsReady reports whether a member can serve clients, as far as this node knows.
func (pr *Progress) seemsReady(id raft.ID, status *raft.Status) bool {
	switch {
	case id == pr.self.Node:
		return pr.isServing(status)
	case status.Role != raft.Leader:
		return pr.endpoint.Connected(id)
	}
	for _, peer := range status.Peers {
		if peer.ID == id {
			return peer.State != "snapshot" && peer.State != "stranded" && (peer.Alive || !pr.isSilence(peer.SinceAck))
		}
	}
	return false
}

// isServing reports whether this node has joined, follows a leader and has recent data. Unlike the check of readiness for
// operators it never waits, and it ignores faults that only prevent this node from leading.
func (pr *Progress) isServing(status *raft.Status) bool {
	engine := pr.cluster.engine
	if engine.MemberKey(pr.self.Node) == nil || engine.Quarantined() != nil || pr.replica.ApplyErr() != nil || status.Diverged {
		return false
	}
	if pr.cluster.Yields() || status.Leader == 0 && pr.isSilence(status.ContactTicks) {
		return false
	}
	age, known := pr.freshness.age(status.Applied, time.Now())
	if !known {
		return status.Leader != 0 && !pr.LacksEntries()
	}
	return age <= ReadyAge && !pr.IsCatchingUp() || pr.lagsByLongEntry(ReadyAge)
}

// isSilence reports whether a number of ticks without contact means that a node is cut off.
func (pr *Progress) isSilence(ticks int) bool {
	return ticks > int(pr.cluster.AnswerTimeout(silenceTime)/replica.Tick)
}
