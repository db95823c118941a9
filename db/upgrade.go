package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// upgrade implements the verb that changes to the next execution version, or with the argument "back" to the previous one.
func (c *caller) upgrade(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	back := len(args) == 1 && args[0] == "back"
	if len(args) == 1 && !back {
		return nil, fault.Protocol("%.64q is not an argument of upgrade: use back or none", args[0])
	}
	v, failed := c.node.upgrader.Change(ctx, term, back)
	if failed != nil {
		return nil, failed
	}
	return &session.Table{Columns: []string{"execution", "sqlite"}, Rows: [][]any{{int64(v.Number), v.Library.Version}}}, nil
}
