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
	hangs := c.admin.cluster.HasYielded(raft.ID(id))
	if heard && !hangs {
		return rows.Encode(contact.Answer{Heard: true}), nil
	}
	work := c.session.WorkAt(raft.ID(id))
	work.Hangs, work.Computes = hangs, hangs && c.admin.cluster.Computes(raft.ID(id))
	return rows.Encode(work), nil
}

// disk implements the verb by which a peer whose disk hangs asks about the disk of this node.
func (c *caller) disk(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	yields, computes := args[0] == "true", args[1] == "true"
	return rows.Encode(c.admin.cluster.AnswerDisk(c.session.Peer, yields, computes)), nil
}
