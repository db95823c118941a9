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

// readStake returns the stake of a request at a level that changes nothing.
func (c *Conn) readStake(level Level) waiting.Stake {
	switch {
	case c.tx.state != TxNone && !c.tx.unsent:
		return c.tx.stake()
	case c.prefersReady(level):
		return waiting.WorkAtNode
	}
	return waiting.Outcome
}

// stake returns the stake of a request in the transaction. The leader knows neither a snapshot nor a blank transaction,
// so it cannot tell whether they have ended.
func (t *txStatus) stake() waiting.Stake {
	if t.readOnly || t.blank != nil {
		return waiting.Outcome
	}
	return waiting.Transaction
}

// stakeOf returns the stake of the call that executes a request.
func (r *call) stakeOf(request packedRequest) waiting.Stake {
	switch {
	case r.blank != nil:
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
	if r.blank != nil {
		r.conn.tx, r.begin, r.within, r.reads = txStatus{}, r.blank, false, true
	}
	if r.departures++; r.departures == maxMoves { // a load balancer may lead to the same node again and again
		r.stake = waiting.Outcome
	}
	return r.streamError(ctx, errUnheard)
}

// isSettled reports whether a commit that has left its node needs no answer. A quorum has confirmed each read of its
// transaction, and the lock is gone, so nothing remains to be done.
func (r *call) isSettled() bool { return r.onlyUnlocks && r.departures > 0 }

// seeksNode reports whether an attempt has failed only because the request has left its node early. That node might
// have answered, so the search for another one is more patient than after a loss.
func (r *call) seeksNode(err error) bool {
	lacksNode := errors.Is(err, errUnheard) || errors.Is(err, ErrUnreachable) && IsOutage(err)
	return lacksNode && !r.within && r.unknown == nil && time.Since(r.leftAt) < RepeatPatience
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
