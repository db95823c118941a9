package sqlconn

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Conn is the connection of one session, at either end: frames over TLS, on a TCP connection or a Unix socket, or on a channel
// of such a connection. The session ends with it. One goroutine may send while another one receives. Close and Cancel may be
// called concurrently.
type Conn struct {
	receiver Receiver
	tls      *tls.Conn
	socket   net.Conn // below tls
	// line has the deadlines of the session and ends with it, and writer receives its frames. They are socket and tls, or both
	// a *channel.
	line   net.Conn
	writer io.Writer
	ctx    context.Context
	cancel context.CancelCauseFunc
	watch  *watch // of the client's end, else nil
	// gathering is the socket below tls if that is the writer of a node, else nil.
	gathering gathering

	// sending is held during a write and guards out. Close never waits for it.
	sending sync.Mutex
	out     []byte // sent frames that are not flushed

	stopping sync.Mutex // guards stopped
	stopped  bool       // StopReceiving was called
}

// newConn returns a Conn for a connection whose TLS handshake is complete. Its context is a child of parent.
func newConn(parent context.Context, secured *tls.Conn, socket net.Conn) *Conn {
	c := &Conn{tls: secured, socket: socket, line: socket, writer: secured}
	c.gathering, _ = secured.NetConn().(gathering)
	c.receiver = NewReceiver(secured, c)
	c.ctx, c.cancel = context.WithCancelCause(parent)
	return c
}

// newChannelConn returns a Conn for a channel of a shared connection.
func newChannelConn(line *channel) *Conn {
	whole := line.shared.conn
	c := &Conn{tls: whole.tls, socket: whole.socket, line: line, writer: line, watch: whole.watch}
	c.receiver = NewReceiver(line, c)
	c.ctx, c.cancel = context.WithCancelCause(whole.ctx)
	return c
}

// isShared reports whether c carries the chunks of channels, and not the frames of a session.
func (c *Conn) isShared() bool {
	return c.line == c.socket && c.tls.ConnectionState().NegotiatedProtocol == identity.ProtocolShared
}

// Context returns a context that ends when this end closes the connection, or when Recv or Send notices its end. Its
// cause is the reason.
func (c *Conn) Context() context.Context { return c.ctx }

// Err returns the reason why the connection has ended, or nil. It also notices that the other end has closed it while
// no goroutine was receiving. A client that has just received data omits this check, which takes as long as sending a request.
func (c *Conn) Err() error {
	if c.ctx.Err() == nil && c.isClosed() {
		c.cancel(errOtherEnd)
	}
	return context.Cause(c.ctx)
}

func (c *Conn) isClosed() bool {
	if line, is := c.line.(*channel); is {
		return line.isClosed()
	}
	return !c.watch.hasJustRead() && isClosed(c.socket)
}

// RemoteAddr returns the address of the other end. Clients on a Unix socket have none, and are called "local".
func (c *Conn) RemoteAddr() net.Addr {
	if _, local := c.socket.RemoteAddr().(*net.UnixAddr); local {
		return &net.UnixAddr{Name: "local", Net: "unix"}
	}
	return c.socket.RemoteAddr()
}

// Unconfirmed returns how long the kernel of the machine at the other end has not confirmed data, beyond four round trips.
// idle reports that all sent data are confirmed. ok is false on a Unix socket, which ends with the other process, and on
// systems that do not report it.
func (c *Conn) Unconfirmed() (late time.Duration, idle, ok bool) { return unconfirmed(c.socket) }

// Send adds a frame to the buffer that Flush sends. It flushes when the buffer exceeds FlushBytes, and then blocks
// while the other end does not read. The caller may modify m afterwards. For a message above its limit, Send returns
// wire.ErrFrameTooLarge, and the connection remains usable.
func (c *Conn) Send(m proto.Message) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	if frame, is := m.(*sqlpb.ServerFrame); is && frame.GetRows() != nil {
		c.out = wire.GrowBuffer(c.out, frame.SizeVT()+binary.MaxVarintLen32)
	}
	out, err := wire.AppendFrame(c.out, m)
	if err != nil {
		return err
	}
	if c.out = out; len(out) < FlushBytes {
		return nil
	}
	return c.flush()
}

// Flush sends the buffered frames. It does not wait for their arrival.
func (c *Conn) Flush() error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.flush()
}

// flush sends the buffer. The caller holds c.sending.
func (c *Conn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	c.watch.begin(len(c.out))
	var err error
	if c.gathering != nil && len(c.out) > fullRecord {
		err = c.gathering.gather(c.tls, c.out)
	} else {
		_, err = c.writer.Write(c.out)
	}
	c.watch.end()
	if c.out = c.out[:0]; cap(c.out) > KeptBuffer {
		wire.ReleaseBuffer(c.out)
		c.out = nil
	}
	if err != nil {
		return fmt.Errorf("sending: %w", c.fail(err))
	}
	return nil
}

// Recv waits for the next frame and decodes it into m. It returns io.EOF after the other end has closed the connection.
// Errors for a frame that is too large or cannot be decoded wrap wire.ErrFrameTooLarge or wire.ErrFrame. After an
// error, Recv must not be called again.
func (c *Conn) Recv(m proto.Message) error {
	c.watch.begin(0)
	err := c.receiver.Receive(m, wire.Limit(m))
	c.watch.end()
	switch {
	case err == nil:
		return nil
	case err == io.EOF:
		c.cancel(errOtherEnd)
		return err
	case IsFrameError(err):
		return err
	}
	return fmt.Errorf("receiving: %w", c.fail(err))
}

// Buffered returns the number of bytes that have arrived for the next Recv. It must not be called during Recv.
func (c *Conn) Buffered() int { return c.receiver.In.Buffered() }

// fail ends the context after an error of the connection. It returns the reason for the end, which is an earlier error
// if there is one.
func (c *Conn) fail(err error) error {
	if err = Explain(err); errors.Is(err, ErrFirstFrame) && c.ctx.Err() == nil {
		return err // an error can still be sent
	}
	c.cancel(err)
	return context.Cause(c.ctx)
}

// SetReadDeadline sets the deadline for the first frame. It has no effect after the node has stopped receiving.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.stopping.Lock()
	defer c.stopping.Unlock()
	if c.stopped {
		return nil
	}
	return c.line.SetReadDeadline(t)
}

// Close ends the connection without blocking. Flushed frames still arrive. A blocked Send or Recv returns.
func (c *Conn) Close() error {
	c.cancel(ErrClosed)
	c.watch.stop(c)
	if err := c.line.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Cancel is Close. The code has a meaning only for the streams of QUIC.
func (c *Conn) Cancel(uint32) { c.Close() }

// halfCloser is a connection that can still receive after it has ended its own direction.
type halfCloser interface{ CloseWrite() error }
