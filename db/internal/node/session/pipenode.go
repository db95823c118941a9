package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// nodeEnd is the node's end of a pipe. It implements Stream.
type nodeEnd struct {
	*pipe
	// reserve takes memory for a received frame of a number of bytes, or is nil if the memory is not limited.
	reserve  func(ctx context.Context, bytes int) error
	sending  sync.Mutex // guards the fields below
	gathered []*sqlpb.ServerFrame
	bytes    int // of rows in gathered
}

// Send implements Stream.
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
	n.gathered = append(n.gathered, frame)
	if n.bytes < flushBytes {
		return nil
	}
	return n.flush()
}

// Flush implements Stream.
func (n *nodeEnd) Flush() error {
	n.sending.Lock()
	defer n.sending.Unlock()
	return n.flush()
}

// closeGrace is how long a closing node waits for a client to receive.
const closeGrace = 500 * time.Millisecond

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
	case <-n.closing:
	}
	select {
	case n.answers <- batch:
		return nil
	case <-time.After(closeGrace): // an idle client never receives, and must not keep the node open
		n.end(fault.ErrClosing)
		return fault.ErrClosing
	}
}

// Recv implements Stream. It returns io.EOF after the client has called Close.
func (n *nodeEnd) Recv(m proto.Message) error {
	frame, is := m.(*sqlpb.ClientFrame)
	if !is {
		return fmt.Errorf("a node cannot receive a %T", m)
	}
	select {
	case received := <-n.requests:
		frame.Frame, frame.Progress, frame.WaitMs = received.Frame, received.Progress, received.WaitMs
		if n.reserve != nil {
			return n.reserve(n.ctx, proto.Size(received))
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

// Cancel implements Stream.
func (n *nodeEnd) Cancel(code uint32) {
	n.end(fmt.Errorf("the node closed the session with code %d", code))
}
