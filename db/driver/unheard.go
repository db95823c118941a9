package driver

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/waiting"
)

// Sessions leave a node that the leader does not hear, long before their streams time out. Package waiting has the
// rule.

// errUnheard is the reason for which a request has left its node.
var errUnheard = errors.New("the leader does not hear it either")

// newWait describes a request that begins to wait for the node of the session.
func (c *Conn) newWait(stake waiting.Stake) waiting.Request {
	if c.connector.local {
		return waiting.Request{}
	}
	return waiting.Request{Node: c.node, Address: c.address, Stake: stake, Stream: c.stream}
}

// readStake returns the stake of a request in a transaction, or of one at a level that changes nothing.
func (c *Conn) readStake(level Level) waiting.Stake {
	switch {
	case !c.tx.IsSent() && c.prefersReady(level):
		return waiting.WorkAtNode
	case c.tx.IsSent() && !c.tx.IsBlank() && !c.tx.Options().ReadOnly: // of the others, the leader knows nothing
		return waiting.Transaction
	}
	return waiting.Outcome
}

// stakeOf returns the stake of the call that executes a request.
func (r *call) stakeOf(request packedRequest) waiting.Stake {
	switch {
	case r.conn.tx.IsBlank():
		return waiting.WorkAtLeader
	case r.numbered && !r.repeatable():
		return waiting.Outcome
	case r.numbered && request.needsLock():
		return waiting.WorkAtLeader
	}
	return r.conn.readStake(request.level)
}

// leaveEarly ends an attempt whose stream the waitMonitor has closed, and returns its error.
func (r *call) leaveEarly(ctx context.Context) error {
	r.conn.closeStream()
	r.leftAt, r.conn.hasStrayRequest = time.Now(), true
	if r.conn.tx.IsBlank() {
		r.rewind()
	}
	if r.departures++; r.departures == maxMoves { // a load balancer may lead to the same node again and again
		r.stake = waiting.Outcome
	}
	return r.streamError(ctx, errUnheard)
}

// leaveUnheard moves the session before a request, if another session has learned that the leader does not hear its
// node.
func (c *Conn) leaveUnheard(ctx context.Context) {
	routes := c.connector.routes
	if c.prefersReady("") && routes.isUnheard(c.node, c.chosenAt) {
		c.move(ctx, routes.promising(c.position())...)
		c.chosenAt = time.Now()
	}
}
