package admin

import (
	"context"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/contact"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

// contact implements the verb that tells a client whether it waits in vain for a member.
func (c *caller) contact(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil || id == 0 {
		return nil, fault.Protocol("%s needs the id of a node, not %q", contact.Verb, args[0])
	}
	heard, failed := c.admin.cluster.Hears(ctx, term, raft.ID(id))
	if failed != nil {
		return nil, failed
	}
	if heard {
		return rows.Encode(contact.Answer{Heard: true}), nil
	}
	return rows.Encode(c.session.WorkAt(raft.ID(id))), nil
}
