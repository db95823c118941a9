package sqlconn

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// shared is a connection that carries several sessions of a client, at either end. Each session has a channel.
//
// System calls and TLS records take a quarter of the processor time of a write if each session has its own connection.
// Here the frames that are ready at the same time share them. In return, each frame passes through two more goroutines,
// which doubles the latency of a single client. A Dialer therefore shares connections only among many sessions.
//
// One goroutine reads the connection and never waits for a session, because each channel has room for all bytes for which
// it has given credit. Another one writes, and serves the channels in turns. The connection ends with its last session.
type shared struct {
	conn *Conn
	// window is the credit that a channel gives in advance, in bytes.
	window int
	// opened receives the channels that the client opens. It must not block. It is nil at the client's end.
	opened func(*channel)

	mu       sync.Mutex       // guards the fields below and those of the channels
	channels [1 << 8]*channel // by number; nil if the number is unused
	// sessions is the number of channels that this end has not closed. ending is set when it returns to 0.
	sessions int
	ending   bool
	// queue contains the channels that have something to send. pinged reports that a pong is due.
	queue  []*channel
	pinged bool
	work   sync.Cond // wakes the writing goroutine
	// err is the reason why nothing more arrives, or nil.
	err error
}

// The windows of channels in bytes. That of a node is small, because its memory is not taken from a budget. That of a
// client permits up to 100 MB of rows a second at a round trip of 10 ms.
const (
	nodeWindow   = SmallFrame
	clientWindow = 1 << 20
)

func newShared(conn *Conn, window int, opened func(*channel)) *shared {
	s := &shared{conn: conn, window: window, opened: opened}
	s.work.L = &s.mu
	return s
}

func (s *shared) atNode() bool { return s.opened != nil }

// run transfers chunks until the connection ends, and closes it. It returns an error that wraps wire.ErrFrame if the other
// end has violated the protocol, and otherwise nil.
func (s *shared) run() (violation error) {
	var writing sync.WaitGroup
	writing.Go(s.write)
	defer writing.Wait()
	defer s.conn.Close()
	err := net.ErrClosed // after a panic
	defer func() { s.fail(err) }()
	if err = s.read(); errors.Is(err, wire.ErrFrame) {
		return err
	}
	return nil
}

// fail ends all channels. They still return the bytes that have arrived.
func (s *shared) fail(err error) {
	if err == io.EOF {
		s.conn.cancel(errOtherEnd)
	} else {
		s.conn.cancel(Explain(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	s.work.Signal()
	for _, c := range s.channels {
		if c != nil {
			c.wake()
		}
	}
}

// open opens a channel at the client's end. It returns nil if all channels are in use or the connection ends.
func (s *shared) open() *channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	number := slices.Index(s.channels[:], nil)
	if number < 0 || s.ending || s.err != nil {
		return nil
	}
	c := s.add(uint8(number))
	c.openDue = true
	c.grant(s.window)
	return c
}

// add adds a channel. The caller holds s.mu.
func (s *shared) add(number uint8) *channel {
	c := &channel{shared: s, number: number}
	c.readable.L, c.writable.L = &s.mu, &s.mu
	s.channels[number] = c
	s.sessions++
	return c
}

// remove is called when this end has closed a channel. The caller holds s.mu.
func (s *shared) remove() {
	if s.sessions--; s.sessions == 0 && !s.ending {
		s.ending = true
		s.linger()
		s.work.Signal()
	}
}

// linger ends the connection after FinishTimeout, unless the other end closes it before.
func (s *shared) linger() {
	_ = s.conn.socket.SetDeadline(time.Now().Add(FinishTimeout)) // it fails only for a closed socket
}

// read delivers chunks until an error occurs.
func (s *shared) read() error {
	buffer := new([wire.MaxChunk]byte)
	for {
		chunk, err := wire.ReadChunk(s.conn.receiver.In, buffer)
		if err != nil {
			return err
		}
		added, err := s.deliver(chunk)
		if err != nil {
			return fmt.Errorf("%w: a chunk of kind %d for channel %d: %w", wire.ErrFrame, chunk.Kind, chunk.Channel, err)
		}
		if added != nil {
			s.opened(added)
		}
	}
}

// deliver processes a chunk. It returns the channel that the chunk has opened, or nil.
func (s *shared) deliver(chunk wire.Chunk) (added *channel, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, atNode := s.channels[chunk.Channel], s.atNode()
	switch {
	case s.ending, chunk.Kind == wire.ChunkPong && !atNode:
	case chunk.Kind == wire.ChunkPing && atNode:
		s.pinged = true
		s.work.Signal()
	case chunk.Kind == wire.ChunkOpen && atNode && c == nil:
		return s.add(chunk.Channel), nil
	case c == nil || c.closeReceived:
		return nil, errors.New("the channel is not open")
	default:
		return nil, c.receive(chunk)
	}
	return nil, nil
}

// write sends chunks until the connection ends.
func (s *shared) write() {
	for s.awaitWork() {
		runtime.Gosched() // other sessions that are ready add their frames
		if s.flush() != nil {
			s.linger() // the last answers may have arrived
			return
		}
	}
	if half, is := s.conn.socket.(halfCloser); is {
		_ = half.CloseWrite() // otherwise the deadline ends the connection
	}
}

// awaitWork waits until there is something to send. It returns false if there will be nothing more.
func (s *shared) awaitWork() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.err == nil && len(s.queue) == 0 && !s.pinged {
		if s.ending {
			return false
		}
		s.work.Wait()
	}
	return s.err == nil
}

// flush sends the chunks of the first channels in the queue.
func (s *shared) flush() error {
	conn := s.conn
	conn.sending.Lock()
	defer conn.sending.Unlock()
	s.mu.Lock()
	if s.pinged {
		conn.out, s.pinged = wire.AppendChunk(conn.out, wire.Chunk{Kind: wire.ChunkPong}), false
	}
	taken := 0
	for ; taken < len(s.queue) && len(conn.out) < FlushBytes; taken++ {
		conn.out = s.queue[taken].appendChunks(conn.out)
	}
	s.queue = slices.Delete(s.queue, 0, taken)
	s.mu.Unlock()
	return conn.flush()
}
