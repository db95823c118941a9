package session

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A read occupies one of the shared readers, so it must end on time even if its client takes no rows. If the client has
// cancelled the read or set its deadline, it knows why, and its session is closed. Of sql.reader_timeout it learns only
// by the error, which follows megabytes of rows in the buffers of the sockets. Then the read ends without the frame
// that it was sending, and only this frame and the error wait for the client.

const (
	// stallGrace is how long an ended read may keep its reader for a client that takes no rows.
	stallGrace = 2 * time.Second
	// lastFrameTimeout is how long the last frame of a read may wait for its client, if that costs no one else.
	lastFrameTimeout = time.Hour
)

// begin starts a read that is limited by ctx and holds a snapshot for at most within. The caller calls ended when the
// read has ended.
func (o *Output) begin(ctx context.Context, within time.Duration) (ended func()) {
	o.reading, o.deadline = ctx, time.Now().Add(within)
	return func() {
		if o.endGuard != nil {
			o.endGuard()
		}
		if o.lastFrame != nil {
			o.awaitLastFrame()
		}
		o.reading, o.endGuard, o.lastFrame = nil, nil, nil
	}
}

// guardStall precedes whatever may wait for the client.
func (o *Output) guardStall() {
	if o.reading != nil && o.endGuard == nil {
		o.endGuard = o.session.limitStall(o.reading, o.deadline)
	}
}

// write sends a frame. After ErrReaderTimeout, the memory of the frame is still in use.
func (o *Output) write(now bool, frame *sqlpb.ServerFrame) error {
	s := o.session
	if o.endGuard == nil {
		return s.write(now, frame)
	}
	written := make(chan error, 1)
	go func() { written <- s.RecoverPanic(func() error { return s.write(now, frame) }) }()
	select {
	case err := <-written:
		return err
	case <-time.After(time.Until(o.deadline) + stallGrace/2): // before limitStall acts
		o.lastFrame = written
		return model.ErrReaderTimeout
	}
}

func (o *Output) awaitLastFrame() {
	s, limit := o.session, lastFrameTimeout
	if s.heldBytes > 0 || s.Relayed { // it takes shared memory, or a part of the window between two nodes
		limit = receiveTimeout
	}
	defer s.limitStall(o.reading, time.Now().Add(limit))()
	<-o.lastFrame // the reader of the stream gets its error too
}

// limitStall closes the session if a read does not end within stallGrace after ctx or deadline. Only a client that does not
// read its rows can delay it that long. The caller calls ended when the read has ended.
func (s *Session) limitStall(ctx context.Context, deadline time.Time) (ended func()) {
	over := make(chan struct{})
	ctx, cancel := context.WithDeadline(ctx, deadline)
	unhook := context.AfterFunc(ctx, func() {
		grace := time.NewTimer(stallGrace)
		defer grace.Stop()
		select {
		case <-grace.C:
			s.stream.Cancel(stalledCode)
		case <-over:
		}
	})
	return func() {
		close(over)
		unhook()
		cancel()
	}
}
