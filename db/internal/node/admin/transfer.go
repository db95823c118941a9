package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// transfer implements the verb that transfers the leadership. A transfer to the leader succeeds without an effect: the
// target may have been elected after the client chose it, or the client may repeat a request whose answer was lost.
func (c *caller) transfer(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	var target raft.ID
	if len(args) == 1 {
		id, failed := c.admin.cluster.ParseMember(args[0])
		if failed != nil {
			return nil, failed
		}
		target = id
	}
	if target == c.admin.self.Node {
		return c.admin.memberTable(target), nil
	}
	ctx, cancel := c.admin.cluster.Bounded(ctx)
	defer cancel()
	target, failed := c.admin.members.TransferTarget(ctx, target)
	if failed != nil {
		return nil, failed
	}
	release, failed := c.admin.stores.Quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	err := c.admin.replica.Transfer(ctx, target)
	release()
	if err != nil {
		return nil, c.admin.transferError(ctx, err)
	}
	leader, failed := c.nextLeader(ctx)
	return c.admin.memberTable(leader), failed
}

// nextLeader returns the leader after a transfer.
func (c *caller) nextLeader(ctx context.Context) (leader raft.ID, failed *fault.Error) {
	failed = c.admin.cluster.AtLeader(ctx, func(id raft.ID, _ raft.Term) *fault.Error {
		leader = id
		return nil
	})
	if failed != nil {
		// The client must not repeat this request: the next leader would transfer its leadership too.
		return 0, fault.OutcomeUnknown(fmt.Errorf("leadership was transferred, and the new leader is not known yet: %v", failed))
	}
	return leader, nil
}

// transferred returns the answer to a transfer whose leader was replaced before it answered.
func (c *caller) transferred(ctx context.Context, request *sqlpb.Control) (*sqlpb.ServerFrame, *fault.Error) {
	leader, failed := c.nextLeader(ctx)
	if failed != nil {
		return nil, failed
	}
	if args := wire.ControlArgs(request); len(args) == 1 {
		if target, failed := c.admin.cluster.ParseMember(args[0]); failed != nil {
			return nil, failed
		} else if leader != target {
			return nil, fault.Busy(fmt.Sprintf("node %d became the leader before the transfer to node %d", leader, target))
		}
	}
	return c.session.Answer(request.Id)(c.admin.memberTable(leader), nil), nil
}

// transferError converts the error of a transfer of leadership.
func (ad *Admin) transferError(ctx context.Context, err error) *fault.Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return ad.cluster.NoQuorum()
	case errors.Is(err, raft.ErrTransferring), errors.Is(err, replica.ErrTransferFailed):
		return fault.Busy(err.Error())
	case errors.Is(err, replica.ErrClosed):
		return fault.ShuttingDown()
	case ctx.Err() != nil: // the transfer continues
		return fault.OutcomeUnknown(fmt.Errorf("transferring leadership: %w", err))
	}
	return fault.Protocol("transferring leadership: %v", err)
}
