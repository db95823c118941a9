package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire"
)

// Stream is a bidirectional stream of frames. One goroutine may send while another one receives. Close and Cancel may
// be called concurrently.
type Stream struct {
	receiver sqlconn.Receiver
	quic     *quic.Stream
	conn     *quic.Conn
	ctx      context.Context
	cancel   context.CancelCauseFunc

	// sending is held during a write and guards the fields below. Close never waits for it.
	sending  sync.Mutex
	out      []byte // sent frames that are not flushed
	finished bool   // CloseWrite was called
	unhook   func() bool
}

// directBytes is the maximum size of a write that QUIC copies without blocking.
const directBytes = 16 << 10

// newStream returns a stream whose context is a child of parent.
func newStream(parent context.Context, conn *quic.Conn, str *quic.Stream) *Stream {
	s := &Stream{receiver: sqlconn.NewReceiver(str, str), quic: str, conn: conn}
	s.ctx, s.cancel = context.WithCancelCause(parent)
	// QUIC ends the context of its stream when the other end cancels it or the connection ends.
	s.unhook = context.AfterFunc(str.Context(), func() { s.end(context.Cause(str.Context())) })
	return s
}

// Context returns a context that ends when either end closes or cancels the stream and when the connection is lost. Its
// cause is the reason. Frames that arrived before can still be received. CloseWrite of the other end does not end the
// context.
func (s *Stream) Context() context.Context { return s.ctx }

// Send adds a frame to the buffer that Flush sends. It flushes when the buffer exceeds 64 KiB, and then blocks
// while the other end does not read. The caller may modify m afterwards. For a message above its limit, Send returns
// wire.ErrFrameTooLarge, and the stream remains usable.
func (s *Stream) Send(m proto.Message) error {
	s.sending.Lock()
	defer s.sending.Unlock()
	out, err := wire.AppendFrame(s.out, m)
	if err != nil {
		return err
	}
	if s.out = out; len(out) < sqlconn.FlushBytes {
		return nil
	}
	return s.flush()
}

// Flush sends the buffered frames. It does not wait for their arrival.
func (s *Stream) Flush() error {
	s.sending.Lock()
	defer s.sending.Unlock()
	return s.flush()
}

// flush writes the buffer. The caller holds s.sending.
func (s *Stream) flush() error {
	if len(s.out) == 0 {
		return nil
	}
	err := write(s.quic, s.out)
	if s.out = s.out[:0]; cap(s.out) > max(sqlconn.KeptBuffer, s.receiver.Kept) {
		s.out = nil
	}
	if err != nil {
		err = explain(err)
		s.cancel(err)
		return fmt.Errorf("sending: %w", err)
	}
	return nil
}

// writer is the sending half of a QUIC stream.
type writer interface {
	io.Writer
	TryWriteAll([]byte) error
}

// write passes p to QUIC. It does not block for a small p if flow control allows it.
func write(w writer, p []byte) error {
	if len(p) <= directBytes {
		if err := w.TryWriteAll(p); !errors.Is(err, quic.ErrWouldBlock) {
			return err
		}
	}
	_, err := w.Write(p)
	return err
}

// Recv waits for the next frame and decodes it into m. It returns io.EOF after CloseWrite of the other end. Errors for
// a frame that is too large or cannot be decoded wrap wire.ErrFrameTooLarge or wire.ErrFrame. After an error, Recv must
// not be called again.
func (s *Stream) Recv(m proto.Message) error { return s.recv(m, wire.Limit(m)) }

// recvWithin is recv for a frame that must be complete within a time. Otherwise the error wraps
// sqlconn.ErrFirstFrame.
func (s *Stream) recvWithin(within time.Duration, m proto.Message, limit int) error {
	if err := s.receiver.AwaitFirst(within); err != nil {
		return err
	}
	return s.recv(m, limit)
}

// recv is Recv with a limit in bytes. It ends the context if the stream has ended in both directions.
func (s *Stream) recv(m proto.Message, limit int) error {
	err := s.receiver.Receive(m, limit)
	if err == nil || err == io.EOF || sqlconn.IsFrameError(err) {
		return err
	}
	err = explain(err)
	if !errors.Is(err, sqlconn.ErrFirstFrame) {
		s.end(err)
	}
	return fmt.Errorf("receiving: %w", err)
}

// CloseWrite flushes and ends the sending direction. The stream can still receive.
func (s *Stream) CloseWrite() error {
	s.sending.Lock()
	defer s.sending.Unlock()
	if s.finished {
		return nil
	}
	if err := s.flush(); err != nil {
		return err
	}
	s.finished = true
	if s.unhook() { // otherwise the stream has already ended
		// QUIC ends the context of a stream with its sending half, so the context of the connection is used from here
		// on.
		s.unhook = context.AfterFunc(s.conn.Context(), func() { s.end(context.Cause(s.conn.Context())) })
	}
	_ = s.quic.Close() // it fails only if the other end has cancelled the stream
	return nil
}

// ask sends one frame and receives one frame.
func (s *Stream) ask(question, answer proto.Message, limit int) error {
	if err := s.Send(question); err != nil {
		return err
	}
	sent := s.CloseWrite()
	// The other end may answer before it has read everything, so the answer is valid even if sending failed.
	if err := s.recv(answer, limit); err != nil {
		return errors.Join(sent, err)
	}
	return nil
}

// Close ends the stream in both directions without blocking. Flushed frames still arrive, others are dropped. A blocked
// Send returns, and its frames are lost. The context of the other end ends.
func (s *Stream) Close() error {
	s.quic.CancelRead(streamClosed)
	if s.sending.TryLock() {
		s.finished = true
		s.unhook()
		s.quic.Close() // it fails only if the other end has cancelled the stream
		s.sending.Unlock()
	} else {
		s.quic.CancelWrite(streamClosed)
	}
	s.cancel(ErrClosed)
	return nil
}

// Cancel ends the stream in both directions with a code for the other end. Frames in flight are dropped.
func (s *Stream) Cancel(code uint32) {
	s.quic.CancelRead(quic.StreamErrorCode(code))
	s.quic.CancelWrite(quic.StreamErrorCode(code))
	if s.sending.TryLock() {
		s.finished = true
		s.unhook()
		s.sending.Unlock()
	}
	s.cancel(ErrClosed)
}

// finish flushes and closes the stream, and waits for at most within until the other end has read the last frames. It
// discards incoming data meanwhile: if the stream refused them, the other end could receive the refusal before the last
// frames.
func (s *Stream) finish(within time.Duration) error {
	if err := s.quic.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	err := s.CloseWrite()
	_, _ = io.Copy(io.Discard, s.quic) // it ends with the stream or at the deadline
	return errors.Join(err, s.Close())
}

// end ends the context with err as the cause.
func (s *Stream) end(err error) { s.cancel(explain(err)) }
