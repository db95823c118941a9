package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// InjectFault sets engine.Config.ApplyFault of a node.
func InjectFault(c *Config, f model.Fault) { c.applyFault = f }

// OpenRelay opens a session at a peer as the node does.
func OpenRelay(ctx context.Context, n *Node, peer raft.ID, hello *sqlpb.Hello) (*transport.Stream, error) {
	return n.cluster.OpenRelay(ctx, peer, hello)
}
