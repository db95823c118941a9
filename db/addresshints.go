package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
)

// addressHints implements the verb by which a member reports its address. The result contains the addresses of this
// node and of the members to which it is connected.
func (s *session) addressHints(_ context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	n := s.node
	if err := cluster.CheckAddress("the address", args[0]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	n.peers.ReceiveHint([]any{int64(s.peer), args[0]})
	t := &table{columns: []string{"id", "address"}, rows: [][]any{{int64(n.self.Node), n.address}}}
	for _, m := range n.cluster.Members() {
		if m.ID != n.self.Node && m.ID != s.peer && n.endpoint.Connected(m.ID) {
			t.rows = append(t.rows, []any{int64(m.ID), n.peers.AddressOf(m)})
		}
	}
	return t, nil
}
