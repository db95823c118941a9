package driver

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// startProbes probes the addresses that are due, in the background. Requests call it, so an idle Connector has no timer and
// sends nothing.
func (c *Connector) startProbes() {
	due := c.routes.due()
	if len(due) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.streams.ctx.Err() != nil { // Close no longer waits
		return
	}
	for _, address := range due {
		c.probes.Go(func() {
			if err := c.probe(address); err != nil {
				c.routes.probeFailed(address, faultOf(err))
			} else {
				c.routes.probeSucceeded(address)
			}
		})
	}
}

// errNotReady is the result of a probe whose node says that it is not ready.
var errNotReady = &Error{Class: ClassStale, Retry: RetrySame, Offset: -1, Message: "the node is not ready"}

// probe opens a session at an address, and returns an error unless its node is ready.
func (c *Connector) probe(address string) error {
	ctx := c.streams.ctx
	s, err := c.streams.connect(ctx, address)
	if err != nil {
		return err
	}
	g, err := c.greet(ctx, s, address, resumption{})
	if err != nil {
		return err
	}
	defer c.streams.end(s)
	switch g.readiness() {
	case balance.Ready:
		return nil
	case balance.Unready:
		return errNotReady
	}
	return askHealth(ctx, s)
}

// askHealth asks a node whose Welcome does not say whether it is ready.
func askHealth(ctx context.Context, s Stream) error {
	ctx, cancel := context.WithTimeout(ctx, GreetTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	err := errors.Join(s.Send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: wire.NewControl(1, "health")}}), s.Flush())
	for err == nil {
		var frame sqlpb.ServerFrame
		err = s.Recv(&frame)
		switch {
		case frame.GetDone() != nil:
			return nil
		case frame.GetError() != nil:
			return wireError(frame.GetError())
		}
	}
	return err
}
