package sqlconn

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// channel is the part of a shared connection that belongs to one session. It implements [net.Conn]. shared.mu guards its
// fields.
type channel struct {
	shared *shared
	number uint8

	// in contains the bytes that have arrived and were not read. granted is the number of bytes that may still arrive.
	in       bytes.Buffer
	granted  int
	readable waiting
	// out contains up to wire.MaxChunk bytes that were written and not sent. credit is the number of bytes that may still
	// be written.
	out      []byte
	credit   int64
	writable waiting

	// queued reports that the channel is in shared.queue. It then sends out and the chunks that are due.
	queued    bool
	openDue   bool
	creditDue int
	// Nothing is added to the chunks that are due after closeDue is set. The number is unused again when closeSent and
	// closeReceived are set.
	closeDue, closeSent, closeReceived bool
	// closed reports that Close was called.
	closed bool
}

// waiting is a condition with a deadline.
type waiting struct {
	sync.Cond
	deadline time.Time // zero if there is none
	timer    *time.Timer
}

// setDeadline wakes the waiting goroutines at a time. The caller holds the lock.
func (w *waiting) setDeadline(t time.Time) {
	if w.timer != nil {
		w.timer.Stop()
	}
	if w.deadline, w.timer = t, nil; !t.IsZero() {
		w.timer = time.AfterFunc(time.Until(t), func() {
			w.L.Lock()
			defer w.L.Unlock()
			w.Broadcast()
		})
	}
}

// check returns an error if the channel was closed or the deadline of w has passed.
func (c *channel) check(w *waiting) error {
	switch {
	case c.closed:
		return net.ErrClosed
	case !w.deadline.IsZero() && !time.Now().Before(w.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wake wakes all goroutines that wait for the channel.
func (c *channel) wake() {
	c.readable.Broadcast()
	c.writable.Broadcast()
}

// Read implements [net.Conn]. While it waits, the other end may send all of p. A large request therefore does not wait for
// credit again after its session has taken the memory for it.
func (c *channel) Read(p []byte) (int, error) {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	for {
		switch err := c.check(&c.readable); {
		case err != nil:
			return 0, err
		case c.in.Len() > 0:
			n, err := c.in.Read(p)
			if c.in.Len() == 0 && c.in.Cap() > KeptBuffer {
				c.in = bytes.Buffer{}
			}
			c.grant(c.shared.window)
			return n, err
		case c.closeReceived:
			return 0, io.EOF
		case c.shared.err != nil:
			return 0, c.shared.err
		}
		c.grant(max(c.shared.window, len(p)))
		c.readable.Wait()
	}
}

// grant gives credit, so that the unread and the permitted bytes together are as many as window. To save chunks, it waits
// until half of them are missing.
func (c *channel) grant(window int) {
	if more := window - c.in.Len() - c.granted; more >= window/2 && !c.closeDue {
		c.granted += more
		c.creditDue += more
		c.enqueue()
	}
}

// Write implements [net.Conn]. A client's bytes are dropped if the node has closed the channel, so that the client still
// reads the reason.
func (c *channel) Write(p []byte) (written int, err error) {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	for written < len(p) {
		room := int(min(int64(wire.MaxChunk-len(c.out)), c.credit))
		switch err := c.check(&c.writable); {
		case err != nil:
			return written, err
		case c.closeDue:
			return written, net.ErrClosed
		case c.closeReceived && c.shared.atNode():
			return written, io.ErrClosedPipe
		case c.closeReceived:
			return len(p), nil
		case c.shared.err != nil:
			return written, c.shared.err
		case room == 0:
			c.writable.Wait()
		default:
			part := p[written:min(written+room, len(p))]
			c.out = append(c.out, part...)
			c.credit -= int64(len(part))
			written += len(part)
			c.enqueue()
		}
	}
	return written, nil
}

// accept accepts a channel that the client has opened.
func (c *channel) accept() {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	c.grant(c.shared.window)
}

// awaitAccept reports whether the node has accepted a channel that the client has opened.
func (c *channel) awaitAccept() bool {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	for c.credit == 0 && !c.closed && !c.closeReceived && c.shared.err == nil {
		c.writable.Wait()
	}
	return c.credit > 0 && !c.closed
}

// enqueue makes the connection send the chunks that are due.
func (c *channel) enqueue() {
	if s := c.shared; !c.queued {
		c.queued, s.queue = true, append(s.queue, c)
		s.work.Signal()
	}
}

// appendChunks appends the chunks that are due. The caller removes the channel from the queue.
func (c *channel) appendChunks(dst []byte) []byte {
	if c.openDue {
		dst = wire.AppendChunk(dst, wire.Chunk{Kind: wire.ChunkOpen, Channel: c.number})
	}
	if c.creditDue > 0 {
		dst = wire.AppendChunk(dst, wire.Chunk{Kind: wire.ChunkCredit, Channel: c.number, Credit: uint32(c.creditDue)})
	}
	if len(c.out) > 0 {
		dst = wire.AppendChunk(dst, wire.Chunk{Kind: wire.ChunkData, Channel: c.number, Data: c.out})
		c.writable.Broadcast()
	}
	if c.closeDue {
		dst = wire.AppendChunk(dst, wire.Chunk{Kind: wire.ChunkClose, Channel: c.number})
		c.closeSent = true
		c.release()
	}
	c.queued, c.openDue, c.creditDue, c.out = false, false, 0, c.out[:0]
	return dst
}

// receive processes a chunk of the open channel.
func (c *channel) receive(chunk wire.Chunk) error {
	switch chunk.Kind {
	case wire.ChunkData:
		if len(chunk.Data) > c.granted {
			return fmt.Errorf("it has %d bytes, but the credit is %d", len(chunk.Data), c.granted)
		}
		if c.granted -= len(chunk.Data); !c.closed {
			c.in.Write(chunk.Data)
			c.readable.Broadcast()
		}
	case wire.ChunkCredit:
		if c.credit += int64(chunk.Credit); c.credit > maxCredit {
			return fmt.Errorf("the credit exceeds %d bytes", int64(maxCredit))
		}
		c.writable.Broadcast()
	case wire.ChunkClose:
		c.closeReceived = true
		c.release()
		c.wake()
	default:
		return errors.New("it is not expected")
	}
	return nil
}

// maxCredit is the maximum credit of a channel in bytes.
const maxCredit = 1 << 32

// release makes the number unused if both ends have sent their last chunk.
func (c *channel) release() {
	if c.closeSent && c.closeReceived {
		c.shared.channels[c.number] = nil
	}
}

// isClosed reports whether the other end has closed the channel.
func (c *channel) isClosed() bool {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	return c.closeReceived
}

// CloseWrite closes the channel after the bytes that were written. Read still returns the bytes that arrive.
func (c *channel) CloseWrite() error {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	c.closeWrite()
	return nil
}

func (c *channel) closeWrite() {
	if !c.closeDue {
		c.closeDue = true
		c.enqueue()
		c.wake()
	}
}

// Close implements [net.Conn]. The bytes that were written still arrive.
func (c *channel) Close() error {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	if !c.closed {
		c.closed, c.in = true, bytes.Buffer{}
		c.closeWrite()
		c.wake()
		c.shared.remove()
	}
	return nil
}

// SetDeadline implements [net.Conn].
func (c *channel) SetDeadline(t time.Time) error { return c.setDeadlines(t, &c.readable, &c.writable) }

// SetReadDeadline implements [net.Conn].
func (c *channel) SetReadDeadline(t time.Time) error { return c.setDeadlines(t, &c.readable) }

// SetWriteDeadline implements [net.Conn].
func (c *channel) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.writable) }

func (c *channel) setDeadlines(t time.Time, all ...*waiting) error {
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	for _, w := range all {
		w.setDeadline(t)
	}
	return nil
}

// LocalAddr implements [net.Conn].
func (c *channel) LocalAddr() net.Addr { return c.shared.conn.socket.LocalAddr() }

// RemoteAddr implements [net.Conn].
func (c *channel) RemoteAddr() net.Addr { return c.shared.conn.socket.RemoteAddr() }
