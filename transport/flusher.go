package transport

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

// flusher combines the frames of streams of one connection that flush at the same time.
//
// QUIC starts a packet with the first byte that it receives. When one Apply completes thirty writes, thirty sessions
// answer, and each answer would need its own packet. Under load, sending packets is the largest part of the cost of a
// write. The first stream that flushes therefore yields the processor once, so that other ready goroutines add their
// frames, and then writes all of them. There is no timer: if no other goroutine is ready, the stream writes
// immediately.
type flusher struct {
	mu     sync.Mutex // guards pieces and bytes
	pieces []piece    // added and not yet written, in order
	bytes  []byte     // the concatenated frames of pieces

	// writing is held during a write, which keeps the order of the frames. It guards the fields below.
	writing     sync.Mutex
	wasPieces   []piece
	wasGathered []byte
}

// piece is the part of one flush.
type piece struct {
	lane *lane
	size int
}

// lane is the state of a stream in its flusher.
type lane struct {
	to writer
	// failed is called with errors of writes whose caller has already returned.
	failed func(error)
	// held is the newest write that waits for flow control, or nil. It is set only while flusher.writing is held.
	held atomic.Pointer[held]
}

// held is a write that waits for flow control in a separate goroutine, so that it does not block other streams.
type held struct{ done chan struct{} }

// flush sends frames, which the caller may modify afterwards. It blocks only while earlier frames of the stream are
// held.
func (f *flusher) flush(l *lane, frames []byte) {
	l.awaitHeld()
	if f.add(l, frames) {
		runtime.Gosched()
		f.write()
	}
}

// add adds frames. It reports whether the caller must call write: for the first piece, and when the buffer is full.
func (f *flusher) add(l *lane, frames []byte) (write bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pieces = append(f.pieces, piece{l, len(frames)})
	f.bytes = append(f.bytes, frames...)
	return len(f.pieces) == 1 || len(f.bytes) >= sqlconn.FlushBytes
}

// write writes the added frames. When it returns, all frames that were added before the call are written, held or have
// failed.
func (f *flusher) write() {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.mu.Lock()
	pieces, bytes := f.pieces, f.bytes
	f.pieces, f.bytes = f.wasPieces[:0], f.wasGathered[:0]
	f.mu.Unlock()
	rest := bytes
	for _, p := range pieces {
		p.lane.write(rest[:p.size])
		rest = rest[p.size:]
	}
	clear(pieces)
	if cap(bytes) > sqlconn.KeptBuffer {
		pieces, bytes = nil, nil
	}
	f.wasPieces, f.wasGathered = pieces, bytes
}

// settle waits until the flushed frames of a stream are written. A stream calls it before it writes directly or ends.
func (f *flusher) settle(l *lane) {
	f.write()
	l.awaitHeld()
}

func (l *lane) awaitHeld() {
	for h := l.held.Load(); h != nil; h = l.held.Load() {
		<-h.done
	}
}

// write passes frames to QUIC, which copies them. If flow control blocks them, or earlier frames are held, it holds
// them.
func (l *lane) write(frames []byte) {
	before := l.held.Load()
	if before == nil {
		switch err := l.to.TryWriteAll(frames); {
		case err == nil:
			return
		case !errors.Is(err, quic.ErrWouldBlock):
			l.failed(err)
			return
		}
	}
	mine, frames := &held{make(chan struct{})}, slices.Clone(frames)
	l.held.Store(mine)
	go func() {
		if before != nil {
			<-before.done
		}
		if _, err := l.to.Write(frames); err != nil {
			l.failed(err)
		}
		l.held.CompareAndSwap(mine, nil)
		close(mine.done)
	}()
}
