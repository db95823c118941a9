package db

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// trace implements the verb by which a peer asks when this node has handled an entry. It waits until the entry is applied.
func (c *caller) trace(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil {
		return nil, fault.Protocol("%.64q is not a log index", args[0])
	}
	text, err := json.Marshal(c.node.report.Moments(ctx, index))
	if err != nil {
		return nil, fault.Protocol("encoding the times of an entry: %v", err)
	}
	return &session.Table{Columns: []string{"moments"}, Rows: [][]any{{string(text)}}}, nil
}
