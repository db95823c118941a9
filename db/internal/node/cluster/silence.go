package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

const (
	// followerSilence is how long the leader waits for a packet of a member that has followed it, unless the election
	// timeout is longer.
	followerSilence = 240 * time.Millisecond
	// absentSilence is the time for a member that has acknowledged no entry of this leader. That is usually the
	// previous leader, whose silence has already lasted for an election.
	absentSilence = 60 * time.Millisecond
	// hearingStep is the time between two tests of a member.
	hearingStep = 20 * time.Millisecond
)

// MeasureSilence tests a member, and returns for how long it has not answered such tests, beyond four round trips.
// The caller repeats it at least ten times a second. isHeard reports that a packet has arrived since the last test.
func (cl *Cluster) MeasureSilence(id raft.ID) (late time.Duration, isHeard bool) {
	silence := cl.endpoint.Silence(id)
	return max(0, silence-4*cl.endpoint.RoundTrip(id)), silence == 0
}

// Hears reports whether a member answers this node, which leads in a term. It returns false only if a quorum has
// confirmed the leadership afterwards, because a leader that is cut off itself hears no member.
func (cl *Cluster) Hears(ctx context.Context, term raft.Term, id raft.ID) (bool, *fault.Error) {
	if id == cl.self.Node {
		return true, nil
	}
	cl.MeasureSilence(id) // earlier packets prove nothing
	for late, isHeard := time.Duration(0), false; late < cl.silenceLimit(id); {
		if !task.Sleep(ctx, hearingStep) {
			return false, fault.Ended(ctx)
		}
		if late, isHeard = cl.MeasureSilence(id); isHeard {
			return true, nil
		}
	}
	_, err := cl.replica.ReadIndex(ctx)
	if _, now, _ := cl.replica.Leader(); err != nil || now != term {
		return false, cl.NoQuorum()
	}
	return false, nil
}

func (cl *Cluster) silenceLimit(id raft.ID) time.Duration {
	follows := func(p raft.PeerStatus) bool { return p.ID == id && p.Match > 0 }
	if slices.ContainsFunc(cl.replica.Status().Peers, follows) {
		return max(followerSilence, cl.replica.ElectionTimeout())
	}
	return absentSilence
}
