package db

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

const (
	// choreTimeout limits one attempt to publish an address. choreDelay is the delay after a task of housekeeping that
	// failed or changed something: a failed attempt rarely succeeds immediately, and a change must first be applied on
	// this node.
	choreTimeout = 2 * time.Second
	choreDelay   = 500 * time.Millisecond
)

// followMembers updates the transport's peers when the members change, and checks for new authorities.
func (n *Node) followMembers(ctx context.Context) {
	var authorities []engine.Authority
	n.cluster.Poll(ctx, func() bool {
		n.peers.Update()
		authorities = n.trust.NoticeAuthorities(authorities)
		return false
	})
}

// housekeeping publishes a changed address of this node. On the leader it also changes the voters and the table of members. Both wait for the
// cluster, whereas followMembers creates the connections that they need and therefore runs in another goroutine.
func (n *Node) housekeeping(ctx context.Context) {
	logged := "" // the last logged error; repetitions are not logged
	n.cluster.Poll(ctx, func() bool {
		bounded, cancel := context.WithTimeout(ctx, n.cluster.AnswerTimeout(choreTimeout))
		announced := n.announce(bounded)
		failed := n.deleteRemoved(bounded)
		cancel()
		var peer raft.ID
		if failed == nil {
			peer, failed = n.adjustVoters(ctx)
		}
		if failed != nil && ctx.Err() == nil {
			if text := fmt.Sprint(peer, failed); text != logged {
				logged = text
				n.log.Info("could not change the members yet", "peer", peer, "err", failed)
			}
		}
		if announced || failed != nil {
			task.Sleep(ctx, choreDelay) // poll returns if ctx has ended
		}
		return n.hasChores()
	})
}

// hasChores reports whether housekeeping waits to publish this node's address, or for a learner that is catching up.
func (n *Node) hasChores() bool {
	if self, known := n.cluster.Member(n.self.Node); known && self.Address != n.address {
		return true
	}
	return slices.ContainsFunc(n.replica.Status().Peers, func(p raft.PeerStatus) bool {
		m, known := n.cluster.Member(p.ID)
		return p.Learner && p.Alive && !p.CaughtUp && known && !m.Learner
	})
}
