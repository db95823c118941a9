package admin

import (
	"context"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

// These are the verbs of package longwrite.

func (c *caller) rehearse(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	report, failed := c.admin.longWrites.Join(ctx, args[0])
	return rows.Encode(report), failed
}

func (c *caller) rehearsalPart(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	offset, err := strconv.ParseUint(args[1], 10, 64)
	if err != nil {
		return nil, fault.Protocol("%.64q is not an offset", args[1])
	}
	part, failed := c.admin.longWrites.Part(args[0], offset)
	return rows.Encode(part), failed
}

func (c *caller) rehearsalEnd(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return &session.Table{}, c.admin.longWrites.AwaitEnd(ctx, args[0], c.session.Peer)
}
