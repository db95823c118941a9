package sqlconn

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

// End adds to a Conn the methods that a node needs. They are not methods of Conn, which is part of the API of package
// transport.
type End struct{ *Conn }

// Accept returns the node's end of a connection whose TLS handshake is complete. Its context is a child of parent.
func Accept(parent context.Context, secured *tls.Conn, socket net.Conn) End {
	return End{newConn(parent, secured, socket)}
}

// TLS returns the state of the TLS connection.
func (c End) TLS() tls.ConnectionState { return c.tls.ConnectionState() }

// Socket returns the connection below TLS.
func (c End) Socket() net.Conn { return c.socket }

// Line returns what ends with the session: the socket, or a channel of a shared connection.
func (c End) Line() net.Conn { return c.line }

// Writer returns the stream to which the frames of the session are written.
func (c End) Writer() io.Writer { return c.writer }

// IsShared reports whether the connection carries channels, and not the frames of a session.
func (c End) IsShared() bool { return c.isShared() }

// ServeShared transfers the chunks of a shared connection until it ends. It passes each new channel to opened, which must
// not block. The client waits until accept is called or the channel is closed. The error is a violation of the protocol.
func (c End) ServeShared(opened func(session End, accept func())) error {
	return newShared(c.Conn, nodeWindow, func(line *channel) { opened(End{newChannelConn(line)}, line.accept) }).run()
}

// Expect is [Receiver.Expect].
func (c End) Expect(within time.Duration, limit int, large func(int) error) error {
	return c.receiver.Expect(within, limit, large)
}

// StopReceiving ends Recv. Frames can still be sent.
func (c End) StopReceiving() {
	c.stopping.Lock()
	defer c.stopping.Unlock()
	c.stopped = true
	_ = c.line.SetReadDeadline(time.Unix(1, 0)) // it fails only for a closed socket
}

// Finish flushes and closes the connection, and waits for at most within until the other end has read the last frames.
// It discards incoming data meanwhile: if the socket were closed with unread data, the other end could lose the last
// frames.
func (c End) Finish(within time.Duration) error {
	limit := time.Now().Add(within)
	if errors.Is(context.Cause(c.ctx), ErrLost) || c.line.SetDeadline(limit) != nil {
		return c.Close()
	}
	err := c.Flush()
	if half, is := c.line.(halfCloser); err == nil && is && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, c.line) // it ends with the connection or at the deadline
	}
	return errors.Join(err, c.Close())
}
