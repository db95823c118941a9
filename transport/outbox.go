package transport

import (
	"errors"
	"sync"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire"
)

// outbox sends messages to a peer on one ordered stream.
//
// post passes a small message directly to QUIC, which copies it. A switch to another goroutine would cost some
// microseconds, twice for every write of the cluster. If the message is large, if QUIC cannot take it immediately, or
// if messages are waiting, post queues it for run, which may block. This keeps the messages in order.
type outbox struct {
	encode  func([]byte, raft.Message) ([]byte, error)
	stream  writer
	limits  Limits
	sent    func(n int)
	dropped func(err error) // a message that cannot be encoded

	wake chan struct{} // contains a token if queue may not be empty

	mu     sync.Mutex // guards the fields below
	queue  []queued
	bytes  int  // of the messages in queue and of those that run is writing
	busy   bool // run has messages that it has not written
	full   bool // a message was dropped since the queue was half empty
	closed bool
	frame  []byte // reused buffer of post
}

type queued struct {
	message raft.Message
	size    int
}

// errQueueFull is the reason why post dropped a message.
var errQueueFull = errors.New("the queue to the peer is full")

func newOutbox(limits Limits, stream writer) *outbox {
	return &outbox{limits: limits, stream: stream, wake: make(chan struct{}, 1)}
}

// sizeOf estimates the size of a message in memory and on the wire.
func sizeOf(m raft.Message) int {
	const envelope, perEntry = 96, 48
	size := envelope
	if m, ok := m.(raft.Append); ok {
		for _, entry := range m.Entries {
			size += perEntry + len(entry.Data)
		}
	}
	return size
}

// post sends or queues m. It does not block. first reports whether m is the first dropped message since the queue was
// half empty.
func (o *outbox) post(m raft.Message) (first bool, err error) {
	size := sizeOf(m)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false, errNotConnected
	}
	if !o.busy && len(o.queue) == 0 && size <= directBytes {
		if sent, err := o.direct(m); sent || err != nil {
			return false, err
		}
	}
	if o.bytes > 0 && (o.bytes+size > o.limits.QueueBytes || len(o.queue) >= o.limits.QueueMessages) {
		first = !o.full
		o.full = true
		return first, errQueueFull
	}
	o.queue = append(o.queue, queued{m, size})
	o.bytes += size
	o.signal()
	return false, nil
}

// direct sends m if the stream can take it immediately. The caller holds o.mu.
func (o *outbox) direct(m raft.Message) (sent bool, err error) {
	frame, err := o.encode(o.frame[:0], m)
	if err != nil {
		return false, err
	}
	o.frame = frame
	switch err := o.stream.TryWriteAll(frame); {
	case err == nil:
		o.sent(1)
		return true, nil
	case errors.Is(err, quic.ErrWouldBlock):
		return false, nil
	default:
		return false, explain(err)
	}
}

// writing reports whether run waits for the stream to take messages.
func (o *outbox) writing() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.busy
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// close drops the queued messages and makes run return.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.queue = true, nil
	o.signal()
}

// run writes queued messages until close or an error of the stream.
func (o *outbox) run() error {
	var batch []queued
	var buffer []byte
	for range o.wake {
		for {
			o.mu.Lock()
			clear(batch)
			batch, o.queue = o.queue, batch[:0]
			o.busy = len(batch) > 0
			closed := o.closed
			o.mu.Unlock()
			if closed {
				return nil
			}
			if len(batch) == 0 {
				break
			}
			var err error
			if buffer, err = o.write(buffer[:0], batch); err != nil {
				return err
			}
		}
		if cap(buffer) > sqlconn.KeptBuffer {
			buffer = nil
		}
	}
	return nil
}

// write writes a batch and combines small messages.
func (o *outbox) write(buffer []byte, batch []queued) ([]byte, error) {
	written, size := 0, 0
	flush := func() error {
		if _, err := o.stream.Write(buffer); err != nil {
			return explain(err)
		}
		o.sent(written)
		o.mu.Lock()
		if o.bytes -= size; o.bytes <= o.limits.QueueBytes/2 {
			o.full = false
		}
		o.mu.Unlock()
		buffer, written, size = buffer[:0], 0, 0
		return nil
	}
	for _, q := range batch {
		size += q.size
		frame, err := o.encode(buffer, q.message)
		if err != nil {
			o.dropped(err)
			continue
		}
		buffer = frame
		written++
		if len(buffer) >= sqlconn.FlushBytes {
			if err := flush(); err != nil {
				return buffer, err
			}
		}
	}
	return buffer, flush()
}

// encoder returns a function that appends a message of this node as a frame.
func (e *Endpoint) encoder() func([]byte, raft.Message) ([]byte, error) {
	return func(dst []byte, m raft.Message) ([]byte, error) {
		return wire.AppendPeerFrame(dst, e.cluster, e.config.Incarnation, e.config.Now().UnixNano(), m)
	}
}

// lossReports collects the peers to which messages were lost. Another goroutine reports them to the core, because the
// core may be the caller that sends the message.
type lossReports struct {
	wake chan struct{} // contains a token if peers may not be empty

	mu    sync.Mutex // guards peers
	peers map[raft.ID]struct{}
}

func (l *lossReports) init() { l.wake, l.peers = make(chan struct{}, 1), make(map[raft.ID]struct{}) }

func (l *lossReports) add(peer raft.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers[peer] = struct{}{}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// drain returns the collected peers and forgets them.
func (l *lossReports) drain() map[raft.ID]struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	peers := l.peers
	l.peers = make(map[raft.ID]struct{})
	return peers
}

// reportLosses calls Config.OnUnreachable for the peers in losses until the Endpoint closes.
func (e *Endpoint) reportLosses() {
	for {
		select {
		case <-e.losses.wake:
			for peer := range e.losses.drain() {
				e.config.OnUnreachable(peer)
			}
		case <-e.ctx.Done():
			return
		}
	}
}
