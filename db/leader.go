package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
)

// hold is Node.hold for a request of the session. It returns an error immediately if the request was relayed and this
// node is not the leader. The relaying node then holds the request, and may learn of the new leader earlier.
func (s *session) hold(ctx context.Context, attempt func(leader raft.ID, term raft.Term) *fault.Error) *fault.Error {
	if !s.relayed {
		return s.node.cluster.AtLeader(ctx, attempt)
	}
	leader, term, _ := s.node.replica.Leader()
	if leader != s.node.self.Node {
		return s.node.cluster.NotLeader()
	}
	return attempt(leader, term)
}

// announceLeader makes each session inform its client of the leader. It does not wait for them.
func (n *Node) announceLeader() {
	for _, s := range n.sessions.all() {
		select {
		case s.leaderChanged <- struct{}{}:
		default: // a notification is already pending
		}
	}
}

// dropStaleRelays closes relays to any node but leader, so that requests on them do not wait for a dead node.
func (n *Node) dropStaleRelays(leader raft.ID) {
	for _, s := range n.sessions.all() {
		if r := s.relay.Load(); r != nil && r.leader != leader {
			r.abandon(errReplaced)
		}
	}
}
