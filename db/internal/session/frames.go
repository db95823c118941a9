package session

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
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

// serveFrames reads frames and executes requests, until the stream ends, a frame ends the session or a request panics.
func (s *Session) serveFrames(ctx context.Context) {
	// The timer is postponed and never stopped, because adding a timer to the runtime wakes a thread too.
	s.linger = time.AfterFunc(lingerTime, func() { s.standIn(ctx) })
	for r := s.nextRequest(ctx); r != nil; r = s.nextRequest(ctx) {
		if s.RecoverPanic(func() error { s.serveRequest(r); return nil }) != nil {
			return
		}
	}
}

// nextRequest returns the first accepted request. It returns nil if there will be none.
func (s *Session) nextRequest(ctx context.Context) *request {
	for reads := 0; ; {
		switch r, reader := s.firstAccepted(); {
		case r != nil:
			return r
		case reader == noReader:
			return nil
		case reader == secondReader:
			<-s.frameRead
		case reads > 0 && s.withheld: // the next frame was no request
			s.withheld = false
			s.Send()
		default:
			reads++
			if !s.readFrame(ctx) {
				s.setReader(noReader)
			}
		}
	}
}

// serveRequest executes a request and sends its last frame.
func (s *Session) serveRequest(r *request) {
	s.setUnattended(true)
	defer s.setUnattended(false)
	s.linger.Reset(lingerTime)
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	last := s.runRequest(r)
	// The answer to a Begin shares a system call with the answer to the request that has arrived with it.
	s.withheld = r.mayBeFollowed && s.hasNextFrame()
	s.send(!s.withheld, last)
}

// standIn reads frames while a request lingers.
func (s *Session) standIn(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.unattended || s.reader != firstReader {
		return
	}
	for s.reader = secondReader; s.reader == secondReader; {
		s.mu.Unlock()
		continues := s.readFrame(ctx)
		s.mu.Lock()
		if !continues {
			s.reader = noReader
		} else if !s.unattended {
			s.reader = firstReader
		}
		select {
		case s.frameRead <- struct{}{}:
		default:
		}
	}
}

// endRequests waits until no goroutine reads, and ends the requests that remain after a panic.
func (s *Session) endRequests() {
	for r, reader := s.firstAccepted(); r != nil || reader == secondReader; r, reader = s.firstAccepted() {
		if r != nil {
			s.endRequest(r)
		} else {
			<-s.frameRead
		}
	}
}

// firstAccepted returns the first accepted request or nil, and the goroutine that reads the next one.
func (s *Session) firstAccepted() (*request, reader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running() {
		return s.accepted[0], s.reader
	}
	return nil, s.reader
}

func (s *Session) setReader(r reader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reader = r
}

func (s *Session) setUnattended(is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unattended = is
}

// hasNextFrame reports whether the first goroutine reads the next frame, and that has begun to arrive.
func (s *Session) hasNextFrame() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	stream, isRemote := s.stream.(*transport.Conn)
	return isRemote && s.reader == firstReader && stream.Buffered() > 0
}

// readFrame reads a frame, and answers it or accepts its request. If that ends the session, it cancels the accepted
// requests and returns false.
func (s *Session) readFrame(ctx context.Context) (continues bool) {
	if s.RecoverPanic(func() error { return s.serveFrame(ctx) }) == nil {
		return true
	}
	s.stop(context.Cause(s.server.life.Context())) // the stream may end before ctx reports that the node closes
	return false
}

func (s *Session) serveFrame(ctx context.Context) error {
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
	case !errors.Is(err, io.EOF) && ctx.Err() == nil && s.stream.Context().Err() == nil:
		failed = fault.Protocol("reading a frame: %v", err)
	}
	if failed != nil {
		s.Send(fault.Frame(0, failed))
		return failed
	}
	return err
}
