package db

import (
	"context"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// snapshot implements the verb by which a peer requests a snapshot of an index or a later one. The answer confirms the
// request and precedes the snapshot.
func (c *caller) snapshot(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	return &session.Table{}, c.node.healer.OfferSnapshot(c.session.Peer, raft.Index(index))
}
