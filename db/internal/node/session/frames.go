package session

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// One goroutine reads the frames of a session and executes its requests, because waking another one costs as much as a
// statement. Nobody reads meanwhile. If a request lingers, a second goroutine reads in its place, so that a Cancel, a
// Ping and the end of the stream are noticed. It cannot be interrupted, so it ends with the first frame after the
// request.

// lingerTime is the time after which a request lingers.
const lingerTime = 10 * time.Millisecond

// reader is the goroutine that reads the frames of a session.
type reader uint8

const (
	firstReader reader = iota // which executes the requests
	secondReader
	noReader // the session has ended
)

// frameLoop reads the frames of a session and executes its requests.
type frameLoop struct {
	session *Session
	// linger starts the second reader, which puts a token into frameRead after each frame.
	linger    *time.Timer
	frameRead chan struct{}
	// withheld reports that the last answer was not flushed. Only the first reader uses it.
	withheld bool
	// reader reads the next frame. unattended reports that the first reader executes a request instead. Both are guarded
	// by session.mu.
	reader     reader
	unattended bool
}

func newFrameLoop(s *Session) *frameLoop {
	return &frameLoop{session: s, frameRead: make(chan struct{}, 1)}
}

// run reads frames and executes requests, until the stream ends, a frame ends the session or a request panics.
func (l *frameLoop) run(ctx context.Context) {
	// The timer is postponed and never stopped, because adding a timer to the runtime may wake a thread too.
	l.linger = time.AfterFunc(lingerTime, func() { l.standIn(ctx) })
	for r := l.nextRequest(ctx); r != nil; r = l.nextRequest(ctx) {
		if l.session.RecoverPanic(func() error { l.serveRequest(r); return nil }) != nil {
			return
		}
	}
}

// nextRequest returns the first accepted request. It returns nil if there will be none.
func (l *frameLoop) nextRequest(ctx context.Context) *request {
	for reads := 0; ; {
		switch r, reader := l.firstAccepted(); {
		case r != nil:
			return r
		case reader == noReader:
			return nil
		case reader == secondReader:
			<-l.frameRead
		case reads > 0 && l.withheld: // the next frame was no request
			l.withheld = false
			l.session.Send()
		default:
			reads++
			if !l.readFrame(ctx) {
				l.setReader(noReader)
			}
		}
	}
}

// serveRequest executes a request and sends its last frame.
func (l *frameLoop) serveRequest(r *request) {
	s := l.session
	l.setUnattended(true)
	defer l.setUnattended(false)
	l.linger.Reset(lingerTime)
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	last := s.runRequest(r)
	// The answer to a Begin shares a system call with the answer to the request that has arrived with it.
	l.withheld = r.mayBeFollowed && l.hasNextFrame()
	s.send(!l.withheld, last)
}

// standIn reads frames while a request lingers.
func (l *frameLoop) standIn(ctx context.Context) {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.unattended || l.reader != firstReader {
		return
	}
	for l.reader = secondReader; l.reader == secondReader; {
		s.mu.Unlock()
		continues := l.readFrame(ctx)
		s.mu.Lock()
		if !continues {
			l.reader = noReader
		} else if !l.unattended {
			l.reader = firstReader
		}
		select {
		case l.frameRead <- struct{}{}:
		default:
		}
	}
}

// endRequests waits until no goroutine reads, and ends the requests that remain after a panic.
func (l *frameLoop) endRequests() {
	for r, reader := l.firstAccepted(); r != nil || reader == secondReader; r, reader = l.firstAccepted() {
		if r != nil {
			l.session.endRequest(r)
		} else {
			<-l.frameRead
		}
	}
}

// firstAccepted returns the first accepted request or nil, and the goroutine that reads the next one.
func (l *frameLoop) firstAccepted() (*request, reader) {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running() {
		return s.accepted[0], l.reader
	}
	return nil, l.reader
}

func (l *frameLoop) setReader(r reader) {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	l.reader = r
}

func (l *frameLoop) setUnattended(is bool) {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	l.unattended = is
}

// hasNextFrame reports whether the first goroutine reads the next frame, and that has begun to arrive.
func (l *frameLoop) hasNextFrame() bool {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	stream, isRemote := s.stream.(*transport.Conn)
	return isRemote && l.reader == firstReader && stream.Buffered() > 0
}

// readFrame reads a frame, and answers it or accepts its request. If that ends the session, it cancels the accepted
// requests and returns false.
func (l *frameLoop) readFrame(ctx context.Context) (continues bool) {
	s := l.session
	if s.RecoverPanic(func() error { return l.serveFrame(ctx) }) == nil {
		return true
	}
	s.stop(context.Cause(s.server.life.Context())) // the stream may end before ctx reports that the node closes
	return false
}

func (l *frameLoop) serveFrame(ctx context.Context) error {
	s := l.session
	frame := new(sqlpb.ClientFrame)
	err := s.stream.Recv(frame)
	frameBytes, isKept := s.limits.FrameBytes(), false
	defer func() {
		if !isKept { // a request keeps the memory until it ends
			s.limits.Free(frameBytes)
		}
	}()
	var failed *fault.Error
	switch {
	case err == nil:
		isKept, failed = s.accept(ctx, frame, frameBytes)
	case errors.Is(err, transport.ErrBuffers):
		failed = fault.Busy(err.Error())
	case s.server.life.Context().Err() != nil: // the session ends with the error of a closing node
	case !errors.Is(err, io.EOF) && ctx.Err() == nil && s.stream.Context().Err() == nil:
		failed = fault.Protocol("reading a frame: %v", err)
	}
	if failed != nil {
		s.Send(fault.Frame(0, failed))
		return failed
	}
	return err
}
