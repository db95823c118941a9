package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// leaderlessTime is the time without a leader that no election or restart of a healthy cluster needs, in addition to
// leaderlessElections fixed election timeouts.
const (
	leaderlessTime      = 5 * time.Second
	leaderlessElections = 4
)

// ErrLeftBehind marks a removal that a stop of the recovered cluster undoes.
var ErrLeftBehind = errors.New("this node was left behind when the cluster was recovered without it")

// CheckLeftBehind returns the error with which this node must stop, because it has dialled a peer that belongs to a
// later epoch. A voter is believed at once. Any other node may be a learner or a recovered copy, which must not stop a
// healthy cluster, so it is believed only if this node finds no leader. electionTimeout is 0 unless it is fixed.
func (cl *Cluster) CheckLeftBehind(
	ctx context.Context, peer raft.ID, address string, electionTimeout time.Duration,
) error {
	if !cl.replica.Status().Configuration.Voter(peer) {
		patience := time.After(cl.AnswerTimeout(leaderlessTime) + leaderlessElections*electionTimeout)
		if !cl.staysLeaderless(ctx, patience) {
			return nil
		}
	}
	return fmt.Errorf("%w, as node %d at %s reports "+
		"(if that is a drill or a mistake, stop that node and start this one again): %w",
		ErrLeftBehind, peer, address, replica.ErrRemoved)
}

// staysLeaderless reports whether this node knows no leader from now until end.
func (cl *Cluster) staysLeaderless(ctx context.Context, end <-chan time.Time) bool {
	for {
		leader, _, changed := cl.replica.Leader()
		if leader != 0 {
			return false
		}
		select {
		case <-changed:
		case <-end:
			return true
		case <-cl.replica.Done():
			return false
		case <-ctx.Done():
			return false
		}
	}
}
