package session

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// clientEnd is a driver.Stream.
type clientEnd struct {
	*pipe
	out []*sqlpb.ClientFrame // guarded by the caller, which does not send concurrently
	in  []*sqlpb.ServerFrame // received from answers; owned by the receiving goroutine
}

// Send implements driver.Stream.
func (c *clientEnd) Send(m proto.Message) error {
	if err := c.ctx.Err(); err != nil {
		return context.Cause(c.ctx)
	}
	frame, is := m.(*sqlpb.ClientFrame)
	if !is {
		return fmt.Errorf("a client cannot send a %T", m)
	}
	if size := proto.Size(m); size > wire.Limit(m) {
		return fmt.Errorf("%w: %d bytes exceed the maximum of %d", wire.ErrFrameTooLarge, size, wire.Limit(m))
	}
	c.out = append(c.out, frame)
	return nil
}

// Answer implements driver.Answerer.
func (c *clientEnd) Answer(x *sqlpb.Execute) bool {
	quick := c.quick.Load()
	if quick == nil || len(c.in) > 0 || c.ctx.Err() != nil {
		return false
	}
	c.in = (*quick)(x)
	return c.in != nil
}

// Flush implements driver.Stream.
func (c *clientEnd) Flush() error {
	for _, frame := range c.out {
		select {
		case c.requests <- frame:
		case <-c.ctx.Done():
			return context.Cause(c.ctx)
		}
	}
	clear(c.out)
	c.out = c.out[:0]
	return nil
}

// Recv implements driver.Stream. It returns all frames that were sent before the session ended.
func (c *clientEnd) Recv(m proto.Message) error {
	frame, is := m.(*sqlpb.ServerFrame)
	if !is {
		return fmt.Errorf("a client cannot receive a %T", m)
	}
	for len(c.in) == 0 {
		select {
		case c.in = <-c.answers:
			continue
		default:
		}
		select {
		case c.in = <-c.answers:
		case <-c.ctx.Done():
			select {
			case c.in = <-c.answers:
			default:
				return context.Cause(c.ctx)
			}
		}
	}
	frame.Frame = c.in[0].Frame
	c.in = c.in[1:]
	return nil
}

// Err implements driver.Stream.
func (c *clientEnd) Err() error { return context.Cause(c.ctx) }

// Close implements driver.Stream.
func (c *clientEnd) Close() error {
	c.end(transport.ErrClosed)
	return nil
}
