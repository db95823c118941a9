package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// addressHints implements the verb by which a member reports its address. The result contains the addresses of this
// node and of the members to which it is connected.
func (c *caller) addressHints(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	n := c.node
	if err := cluster.CheckAddress("the address", args[0]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	n.peers.ReceiveHint([]any{int64(c.session.Peer), args[0]})
	t := &session.Table{Columns: []string{"id", "address"}, Rows: [][]any{{int64(n.self.Node), n.address}}}
	for _, m := range n.cluster.Members() {
		if m.ID != n.self.Node && m.ID != c.session.Peer && n.endpoint.Connected(m.ID) {
			t.Rows = append(t.Rows, []any{int64(m.ID), n.peers.AddressOf(m)})
		}
	}
	return t, nil
}
