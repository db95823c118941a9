package driver

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A read leaves a node that lacks a write which it must see. At its last node it waits without a limit, so that node
// must be the leader: writers keep the leader's lag short, while any other node may be many seconds behind.

// lagTimeout is how long a read waits for a node that lags, if there is another one.
const lagTimeout = 100 * time.Millisecond

// limitLag limits the wait of an attempt for a node that lags, if it can be repeated elsewhere.
func (r *call) limitLag(frame *sqlpb.ClientFrame) {
	waits := r.followsSession && (frame.GetExecute() != nil || frame.GetBegin().GetReadOnly())
	// A script that writes cannot be repeated after its first statement.
	r.limitsLag = waits && (r.single || r.reads) && !r.within() && r.mayLeaveLag()
	if r.limitsLag {
		frame.LagMs = milliseconds(lagTimeout)
	}
}

// mayLeaveLag reports whether the request has a node to go to. From the leader it also needs a move to return.
func (r *call) mayLeaveLag() bool {
	c := r.conn
	if c.Leads() {
		return r.movesLeft > 1 && c.canLeave()
	}
	return r.movesLeft > 0 && (c.canLeave() || c.reachesOtherLeader())
}

// leave moves the session away from a node that has refused the request, and reports whether it succeeded.
func (r *call) leave(ctx context.Context, refused *Error) bool {
	c := r.conn
	if !r.limitsLag || refused.Class != ClassStale || !c.reachesOtherLeader() {
		return c.leave(ctx)
	}
	if r.movesLeft > 1 && c.leave(ctx) {
		return true
	}
	c.avoid(balance.Refuses)
	return c.reachesOtherLeader() && c.moveTo(ctx, c.Leader())
}

// reachesOtherLeader reports whether another node leads, and its address has not failed. Behind a firewall, each
// attempt to connect would delay the read by seconds.
func (c *Conn) reachesOtherLeader() bool {
	leader := c.Leader()
	return !c.connector.local && leader != c.node && c.connector.routes.answers(leader)
}
