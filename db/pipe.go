package db

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// pipe is the stream of a session between a client in this process and the node. It transfers frames without encoding
// them. The receiver owns a frame: the sender creates a new one for each Send, and the frame may refer only to memory
// that neither side modifies. Rows are an exception: the node reuses their memory, so its end of the pipe copies them.
type pipe struct {
	// ctx ends when one of the ends is closed. Its cause is the reason.
	ctx context.Context
	end context.CancelCauseFunc
	// requests contains frames of the client: a request, and a Cancel, a Ping or the request after a Begin.
	requests chan *sqlpb.ClientFrame
	// answers contains the frames of each flush of the node. The node waits when its client has not received
	// pipeAnswers flushes.
	answers chan []*sqlpb.ServerFrame
	// closing is closed when the node closes. After that the node receives no frames, but can still send.
	closing <-chan struct{}
	// session is the node's session, or nil before the node serves it. Short reads run on the client's goroutine,
	// because switching to another goroutine and back takes longer than the read itself.
	session atomic.Pointer[session]
}

const (
	pipeRequests = 2
	pipeAnswers  = 4
	// pipeBytes is the number of buffered bytes of rows at which the node flushes automatically.
	pipeBytes = rowsFrameBytes
)

// newPipe returns both ends of a session.
func newPipe(closing <-chan struct{}) (*clientEnd, *nodeEnd) {
	p := &pipe{requests: make(chan *sqlpb.ClientFrame, pipeRequests), answers: make(chan []*sqlpb.ServerFrame, pipeAnswers), closing: closing}
	p.ctx, p.end = context.WithCancelCause(context.Background())
	return &clientEnd{pipe: p}, &nodeEnd{pipe: p}
}

// Context implements stream and driver.Stream.
func (p *pipe) Context() context.Context { return p.ctx }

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
	s := c.session.Load()
	if s == nil || len(c.in) > 0 || c.ctx.Err() != nil {
		return false
	}
	c.in = s.quickHere(x)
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

// nodeEnd is the node's end of a pipe. It implements stream.
type nodeEnd struct {
	*pipe
	// hold takes memory for a received frame of a number of bytes, or is nil if the memory is not limited.
	hold     func(ctx context.Context, bytes int) error
	sending  sync.Mutex // guards the fields below
	gathered []*sqlpb.ServerFrame
	bytes    int // of rows in gathered
}

// Send implements stream.
func (n *nodeEnd) Send(m proto.Message) error {
	frame, is := m.(*sqlpb.ServerFrame)
	if !is {
		return fmt.Errorf("a node cannot send a %T", m)
	}
	n.sending.Lock()
	defer n.sending.Unlock()
	if rows := frame.GetRows(); rows != nil {
		own := &sqlpb.Rows{Id: rows.Id, Count: rows.Count, Packed: bytes.Clone(rows.Packed)}
		frame = &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Rows{Rows: own}}
		n.bytes += len(own.Packed)
	}
	if n.gathered = append(n.gathered, frame); n.bytes < pipeBytes {
		return nil
	}
	return n.flush()
}

// Flush implements stream.
func (n *nodeEnd) Flush() error {
	n.sending.Lock()
	defer n.sending.Unlock()
	return n.flush()
}

// flush sends the buffered frames to the client. It waits while answers is full.
func (n *nodeEnd) flush() error {
	if len(n.gathered) == 0 {
		return nil
	}
	batch := n.gathered
	n.gathered, n.bytes = nil, 0
	select {
	case n.answers <- batch:
		return nil
	case <-n.ctx.Done():
		return context.Cause(n.ctx)
	}
}

// Recv implements stream. It returns io.EOF after the client has called Close.
func (n *nodeEnd) Recv(m proto.Message) error {
	frame, is := m.(*sqlpb.ClientFrame)
	if !is {
		return fmt.Errorf("a node cannot receive a %T", m)
	}
	select {
	case received := <-n.requests:
		frame.Frame = received.Frame
		if n.hold != nil {
			return n.hold(n.ctx, proto.Size(received))
		}
		return nil
	case <-n.closing:
		return fault.ErrClosing
	case <-n.ctx.Done():
		if cause := context.Cause(n.ctx); !errors.Is(cause, transport.ErrClosed) {
			return cause
		}
		return io.EOF
	}
}

// Cancel implements stream.
func (n *nodeEnd) Cancel(code uint32) {
	n.end(fmt.Errorf("the node closed the session with code %d", code))
}

// finish ends the session after its last frame.
func (n *nodeEnd) finish() { n.end(io.EOF) }
