package session

import (
	"context"
	"sync/atomic"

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
	// maxAnswers flushes.
	answers chan []*sqlpb.ServerFrame
	// closing is closed when the node closes. After that the node receives no frames, but can still send.
	closing <-chan struct{}
	// quick answers a short read, or is nil before the node serves the session. Short reads run on the client's goroutine,
	// because switching to another goroutine and back takes longer than the read itself.
	quick atomic.Pointer[func(*sqlpb.Execute) []*sqlpb.ServerFrame]
}

const (
	maxRequests = 2
	maxAnswers  = 4
	// flushBytes is the number of buffered bytes of rows at which the node flushes automatically.
	flushBytes = 64 << 10
)

// newPipe returns both ends of a session. closing is closed when the node closes. reserve takes memory for a request,
// or is nil if the memory is not limited.
func newPipe(closing <-chan struct{}, reserve func(ctx context.Context, bytes int) error) (*clientEnd, *nodeEnd) {
	p := &pipe{
		requests: make(chan *sqlpb.ClientFrame, maxRequests),
		answers:  make(chan []*sqlpb.ServerFrame, maxAnswers),
		closing:  closing,
	}
	p.ctx, p.end = context.WithCancelCause(context.Background())
	return &clientEnd{pipe: p}, &nodeEnd{pipe: p, reserve: reserve}
}

// Context ends when one of the ends is closed.
func (p *pipe) Context() context.Context { return p.ctx }
