package db

import (
	"context"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// chain implements the verb by which a peer requests this node's chain at an index. The result is empty if the chain is
// unknown.
func (c *caller) chain(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	at, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	t := &session.Table{Columns: []string{"chain"}}
	if chain, kept := c.node.engine.ChainAt(raft.Index(at)); kept {
		t.Rows = [][]any{{int64(chain.Hash)}}
	}
	return t, nil
}
