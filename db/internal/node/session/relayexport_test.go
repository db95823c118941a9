package session

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// RelayCall lets a test take the steps of a relayed request one by one. Only a test outside of the package can start
// the nodes that a stream needs.
type RelayCall struct{ call relayCall }

// NewRelayCall returns the request 1 of a session whose relay is stream.
func NewRelayCall(stream *transport.Stream) *RelayCall {
	s := new(Session)
	s.relay.Store(&relay{stream: stream})
	return &RelayCall{relayCall{session: s, id: 1, relay: s.relay.Load()}}
}

// Fail forwards an error of the leader.
func (c *RelayCall) Fail(e *sqlpb.Error) {
	c.call.forward(context.Background(), &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: e}})
}

// BeginGrace begins the grace of a cancelled request. When it expires, its goroutine does not get to close the relay.
func (c *RelayCall) BeginGrace(d time.Duration) { c.call.grace = time.AfterFunc(d, func() {}) }

// End ends the request, and reports whether the session's next request would use the same relay.
func (c *RelayCall) End() (keepsRelay bool) {
	c.call.end()
	return c.call.session.relay.Load() != nil
}
