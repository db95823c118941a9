package db

import (
	"context"
	"errors"
)

// watchMembership warns if the node does not have the role of its configuration, and stops serving rows when it is
// removed. The program around it may keep running, but its rows and its users are no longer those of the cluster.
func (n *Node) watchMembership(ctx context.Context) {
	if n.config.Learner && n.AwaitStart(ctx) == nil {
		if self, known := n.cluster.Member(n.self.Node); known && !self.Learner {
			n.log.Warn("--learner has no effect, because it applies only when a node joins: "+
				"omit it, or make this node a learner with `rsqld demote`", "node", n.self.Node)
		}
	}
	select {
	case <-n.Done():
	case <-ctx.Done():
	}
	if errors.Is(n.Err(), ErrRemoved) {
		n.sessions.RefuseRows(n.Err())
	}
}
