package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func ping(id uint64) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: &sqlpb.Ping{Id: id}}}
}

func pong(id uint64) *sqlpb.ServerFrame {
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{Id: id}}}
}

// echo is an OnSession that answers pings until the client closes its sending direction.
func echo(_ context.Context, s *Session) {
	var frame sqlpb.ClientFrame
	for s.Recv(&frame) == nil {
		if s.Send(pong(frame.GetPing().GetId())) != nil || s.Flush() != nil {
			return
		}
	}
}

// serving admits each client as the user of its certificate.
func serving(serve func(context.Context, *Session)) func(*Config) {
	return func(c *Config) {
		c.OnSession = func(ctx context.Context, s *Session) {
			if err := s.Admit(s.Principal.Name, s.Principal.Role == identity.RoleAdmin); err != nil {
				s.Send(failure(sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, err.Error()))
				return
			}
			serve(ctx, s)
		}
	}
}

func say(t testing.TB, s Frames, m proto.Message) {
	t.Helper()
	if err := errors.Join(s.Send(m), s.Flush()); err != nil {
		t.Fatal(err)
	}
}

func hear(t testing.TB, s Frames) *sqlpb.ServerFrame {
	t.Helper()
	frame := new(sqlpb.ServerFrame)
	if err := s.Recv(frame); err != nil {
		t.Fatal(err)
	}
	return frame
}

// echoes sends a ping and checks that the next frame is its pong.
func echoes(t testing.TB, s Frames, id uint64) {
	t.Helper()
	say(t, s, ping(id))
	got := hear(t, s).GetPong().GetId()
	for got == 0 && id != 0 { // the answer to a ping of the connection itself
		got = hear(t, s).GetPong().GetId()
	}
	if got != id {
		t.Fatalf("got pong %d, want %d", got, id)
	}
}

func awaitEnd(t testing.TB, ctx context.Context) error {
	t.Helper()
	awaitValue(t, "the end of the context", ctx.Done())
	return context.Cause(ctx)
}

// A session receives the client's frames, its name and its address, and the client receives the answers.
func TestSession(t *testing.T) {
	r := newRealm(t)
	served := make(chan *Session, 1)
	n := r.start(1, serving(func(ctx context.Context, s *Session) { served <- s; echo(ctx, s) }))
	s := r.client(n).open(t)
	for id := range uint64(3) {
		echoes(t, s, id)
	}
	session := <-served
	if want := (identity.Principal{Name: "ann", Role: identity.RoleWrite}); session.Principal != want || session.Peer != 0 {
		t.Errorf("the session is of %+v, relayed by %d", session.Principal, session.Peer)
	}
	if session.Remote.String() != endOf(s).Socket().LocalAddr().String() {
		t.Errorf("the session comes from %v, want %v", session.Remote, endOf(s).Socket().LocalAddr())
	}
	if counted := n.Counters(); counted.Sessions != 1 {
		t.Errorf("counted %+v", counted)
	}
	s.Close()
	await(t, "the session to be counted out", func() bool { return n.Counters().Sessions == 0 })
}

// The last frame of a session reaches the client although the session ends immediately, also if the frame is large.
func TestLastWordsArrive(t *testing.T) {
	r := newRealm(t)
	text := strings.Repeat("why ", 60_000)
	n := r.start(1, serving(func(_ context.Context, s *Session) {
		s.Recv(new(sqlpb.ClientFrame))
		s.Send(failure(sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, text))
	}))
	s := r.client(n).open(t)
	say(t, s, ping(1))
	if got := hear(t, s).GetError().GetMessage(); got != text {
		t.Errorf("got %d bytes of last words, want %d", len(got), len(text))
	}
	if err := s.Recv(new(sqlpb.ServerFrame)); err != io.EOF {
		t.Errorf("after them: %v, want EOF", err)
	}
}

// The context of a session ends when the client closes its connection and when the node closes.
func TestSessionContextEnds(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(*node, *Conn)
		want error
	}{
		"the client closes": {func(_ *node, s *Conn) { s.Close() }, ErrLost},
		"the node closes":   {func(n *node, _ *Conn) { n.close() }, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRealm(t)
			causes := make(chan error, 1)
			n := r.start(1, serving(func(ctx context.Context, s *Session) {
				s.Recv(new(sqlpb.ClientFrame))
				say(t, s, pong(1))
				s.Recv(new(sqlpb.ClientFrame))
				<-ctx.Done()
				causes <- context.Cause(ctx)
			}))
			s := r.client(n).open(t)
			say(t, s, ping(1))
			hear(t, s)
			test.end(n, s)
			if cause := awaitValue(t, "the end of the context", causes); !errors.Is(cause, test.want) {
				t.Errorf("the cause is %v, want %v", cause, test.want)
			}
		})
	}
}

// relayed opens a session through a peer.
func (r *realm) relayed(n *node) *Stream {
	r.t.Helper()
	through := r.start(9)
	meet(r.t, n, through)
	s, err := through.Relay(timeout(r.t), n.self)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { s.Close() })
	return s
}

// CloseWrite of the client does not end the session's context, and the session can still answer.
func TestHalfClose(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(func(ctx context.Context, s *Session) {
		frame := new(sqlpb.ClientFrame)
		for s.Recv(frame) == nil {
		}
		if ctx.Err() != nil {
			t.Errorf("the context has ended: %v", context.Cause(ctx))
		}
		s.Send(pong(frame.GetPing().GetId()))
	}))
	s := r.relayed(n)
	if err := s.Send(ping(9)); err != nil {
		t.Fatal(err)
	}
	if err := s.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got := hear(t, s).GetPong().GetId(); got != 9 {
		t.Errorf("got pong %d, want 9", got)
	}
	if err := s.Context().Err(); err != nil {
		t.Errorf("the client's context has ended: %v", err)
	}
}

// A client receives the answer even if it was sent before the client closed its sending direction, or before the
// request was read completely.
func TestAnswerBeforeEnd(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(func(_ context.Context, s *Session) {
		if s.Recv(new(sqlpb.ClientFrame)) == nil {
			s.Send(pong(1))
		}
	}))
	s := r.relayed(n)
	say(t, s, ping(1))
	awaitEnd(t, s.Context()) // the session has closed both directions
	if err := s.CloseWrite(); err != nil {
		t.Errorf("CloseWrite: %v", err)
	}
	if got := hear(t, s).GetPong().GetId(); got != 1 {
		t.Errorf("got pong %d, want 1", got)
	}
}

// A session that is blocked in Recv when the node closes can still send the reason to the client.
func TestNodeClosesWithLastWords(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(func(ctx context.Context, s *Session) {
		s.Recv(new(sqlpb.ClientFrame))
		say(t, s, pong(1))
		if err := s.Recv(new(sqlpb.ClientFrame)); !errors.Is(err, ErrClosed) || ctx.Err() == nil {
			t.Errorf("Recv returned %v with the context at %v", err, ctx.Err())
		}
		s.Send(failure(sqlpb.Class_CLASS_SHUTTING_DOWN, sqlpb.Retry_RETRY_SAME, "bye"))
	}))
	s := r.client(n).open(t)
	say(t, s, ping(1))
	hear(t, s)
	closed := make(chan struct{})
	go func() { n.close(); close(closed) }()
	if got := hear(t, s).GetError().GetMessage(); got != "bye" {
		t.Errorf("the last word is %q", got)
	}
	<-closed
	if err := s.Recv(new(sqlpb.ServerFrame)); err == nil {
		t.Error("the stream goes on")
	}
	awaitEnd(t, s.Context())
}

// If the limit of sessions is reached, a new session gets an error, and the others continue.
func TestSessionLimit(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo), func(c *Config) { c.Limits.Sessions, c.Limits.UserSessions = 2, 2 })
	c := r.client(n)
	first, second := c.open(t), c.open(t)
	for _, s := range []*Conn{first, second} {
		say(t, s, ping(1))
		hear(t, s)
	}
	third := c.open(t)
	say(t, third, ping(1))
	refused := hear(t, third).GetError()
	if want := "ann has 2 sessions with this node, the most for one user (limit user_sessions): close some, or use another node"; refused.GetMessage() != want {
		t.Errorf("got %v", refused)
	}
	say(t, first, ping(2))
	hear(t, first)
	second.Close()
	await(t, "a place", func() bool { return n.Counters().Sessions == 1 })
	fourth := c.open(t)
	echoes(t, fourth, 4)
	if got := n.Counters().TurnedAway; got != 1 {
		t.Errorf("%d were turned away, want 1", got)
	}
}

// A stream is closed if its first frame is not complete in time.
func TestFirstFrameTimeout(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		errs := make(chan error, 1)
		n := r.start(1, serving(func(_ context.Context, s *Session) { errs <- s.Recv(new(sqlpb.ClientFrame)) }),
			func(c *Config) { c.Limits.FirstFrame = 100 * time.Millisecond })
		s := r.client(n).open(t)
		if _, err := endOf(s).Writer().Write([]byte{200}); err != nil {
			t.Fatal(err)
		}
		if err := <-errs; !errors.Is(err, sqlconn.ErrFirstFrame) {
			t.Errorf("the session's first Recv: %v", err)
		}
		if err := s.Recv(new(sqlpb.ServerFrame)); err != io.EOF {
			t.Errorf("the client's Recv: %v", err)
		}
	})
}

func TestLaterFramesHaveNoDeadline(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		const within = 50 * time.Millisecond
		n := r.start(1, serving(echo), func(c *Config) { c.Limits.FirstFrame = within })
		s := r.client(n).open(t)
		say(t, s, ping(1))
		hear(t, s)
		<-time.After(2 * within)
		echoes(t, s, 2)
	})
}

// A stream that has closed its sending direction detects the loss of its connection, although no goroutine receives.
func TestHalfClosedStreamIsLost(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(func(ctx context.Context, _ *Session) { <-ctx.Done() }))
	s := r.relayed(n)
	say(t, s, ping(1))
	if err := s.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	await(t, "the session", func() bool { return n.Counters().Relays == 1 })
	if err := s.Context().Err(); err != nil {
		t.Fatalf("the context has ended: %v", context.Cause(s.Context()))
	}
	n.close()
	if cause := awaitEnd(t, s.Context()); !errors.Is(cause, ErrLost) {
		t.Errorf("the cause is %v", cause)
	}
}

// The sender refuses a frame above the limit. The receiver refuses it after reading its length.
func TestOversizedFrames(t *testing.T) {
	r := newRealm(t)
	errs := make(chan error, 1)
	n := r.start(1, serving(func(_ context.Context, s *Session) { errs <- s.Recv(new(sqlpb.ClientFrame)) }))
	s := r.client(n).open(t)
	huge := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{
		Statements: []*sqlpb.Statement{{Sql: strings.Repeat("x", wire.MaxClientFrame)}}}}}
	if err := s.Send(huge); !errors.Is(err, wire.ErrFrameTooLarge) {
		t.Errorf("sending: %v", err)
	}
	if _, err := endOf(s).Writer().Write([]byte{0xff, 0xff, 0xff, 0xff, 0x7f}); err != nil {
		t.Fatal(err)
	}
	if err := <-errs; !errors.Is(err, wire.ErrFrameTooLarge) {
		t.Errorf("receiving: %v", err)
	}
}

// If a frame is not a valid message, the error contains the size and the expected type.
func TestGarbageFrame(t *testing.T) {
	r := newRealm(t)
	errs := make(chan error, 1)
	n := r.start(1, serving(func(_ context.Context, s *Session) { errs <- s.Recv(new(sqlpb.ClientFrame)) }))
	s := r.client(n).open(t)
	if _, err := endOf(s).Writer().Write([]byte{3, 0xff, 0xff, 0xff}); err != nil {
		t.Fatal(err)
	}
	if err := <-errs; !errors.Is(err, wire.ErrFrame) || !strings.Contains(err.Error(), "3 bytes are not a valid ClientFrame") {
		t.Errorf("receiving: %v", err)
	}
}

// A client that does not read blocks only its own session.
func TestSlowReaderBlocksOnlyItself(t *testing.T) {
	r := newRealm(t)
	rows := &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{Packed: bytes.Repeat([]byte("r"), 1<<20)}}}
	n := r.start(1, serving(func(ctx context.Context, s *Session) {
		var frame sqlpb.ClientFrame
		if s.Recv(&frame) != nil || frame.GetPing().GetId() != 0 {
			say(t, s, pong(1))
			echo(ctx, s)
			return
		}
		for range 100 { // the kernel buffers less
			if s.Send(rows) != nil {
				return
			}
		}
		t.Error("the node has sent everything to a client that reads nothing")
	}))
	c := r.client(n)
	slow := c.open(t)
	say(t, slow, ping(0))
	s := c.open(t)
	say(t, s, ping(1))
	hear(t, s)
	slow.Close()
	await(t, "the blocked session to end", func() bool { return n.Counters().Sessions == 1 })
}

// Close ends a blocked Send and Recv of another goroutine.
func TestCloseBreaksOff(t *testing.T) {
	r := newRealm(t)
	arrives := make(chan struct{})
	n := r.start(1, serving(func(ctx context.Context, s *Session) {
		// The frame is too large for a first one, so Recv reads only its length.
		if err := s.Recv(new(sqlpb.ClientFrame)); !errors.Is(err, wire.ErrFrameTooLarge) {
			t.Errorf("the session's Recv: %v", err)
		}
		close(arrives)
		<-ctx.Done()
	}))
	s := r.client(n).open(t)
	frame := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{
		Statements: []*sqlpb.Statement{{Sql: strings.Repeat("x", 16<<20)}}}}}
	var group sync.WaitGroup
	group.Go(func() {
		if err := s.Send(frame); !errors.Is(err, ErrClosed) {
			t.Errorf("Send: %v", err)
		}
	})
	group.Go(func() {
		if err := s.Recv(new(sqlpb.ServerFrame)); !errors.Is(err, ErrClosed) {
			t.Errorf("Recv: %v", err)
		}
	})
	awaitValue(t, "the frame to begin to arrive", arrives)
	s.Close()
	group.Wait()
	if cause := awaitEnd(t, s.Context()); !errors.Is(cause, ErrClosed) {
		t.Errorf("the cause is %v", cause)
	}
}

// Clients that do not authenticate do not use the places of users, and cannot prevent others from connecting.
func TestArrivals(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, func(c *Config) {
		c.Limits.Sessions, c.Limits.UserSessions, c.Limits.Arrivals = 1, 1, 4
		c.OnSession = func(ctx context.Context, s *Session) {
			var frame sqlpb.ClientFrame
			if s.Recv(&frame) == nil && frame.GetPing().GetId() == 7 && s.Admit("ann", false) == nil {
				say(t, s, pong(7))
				<-ctx.Done()
			}
		}
	})
	c := r.client(n)
	first := c.open(t)
	if _, err := endOf(first).Writer().Write([]byte{200}); err != nil { // an incomplete frame
		t.Fatal(err)
	}
	for range 5 { // they do not even begin a handshake
		silent, err := net.Dial("tcp", n.sessions)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
	}
	ann := c.open(t)
	say(t, ann, ping(7))
	if got := hear(t, ann); got.GetPong().GetId() != 7 {
		t.Errorf("beside silent connections the user hears %v", got)
	}
	if err := first.Recv(new(sqlpb.ServerFrame)); err == nil {
		t.Error("the oldest silent connection has kept its place")
	}
}

// The first frame of a session has a small limit, because the client has not authenticated yet.
func TestFirstFrameIsSmall(t *testing.T) {
	r := newRealm(t)
	errs := make(chan error, 1)
	n := r.start(1, func(c *Config) {
		c.OnSession = func(_ context.Context, s *Session) { errs <- s.Recv(new(sqlpb.ClientFrame)) }
	})
	s := r.client(n).open(t)
	say(t, s, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: &sqlpb.Hello{Client: strings.Repeat("x", maxHello)}}})
	if err := <-errs; !errors.Is(err, wire.ErrFrameTooLarge) {
		t.Errorf("receiving: %v", err)
	}
}

// A large request waits while the user has other large requests; small requests do not wait. A request that waits for
// too long is refused, and the client receives the reason after it has sent the whole request.
func TestLargeRequestsOfOneUser(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, func(c *Config) { c.Limits.UserBytes, c.Limits.UserBytesWait = 1<<20, 100*time.Millisecond }, serving(func(ctx context.Context, s *Session) {
		var frame sqlpb.ClientFrame
		for held := 0; ; {
			if err := s.Recv(&frame); errors.Is(err, ErrBuffers) {
				say(t, s, failure(sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, err.Error()))
				return
			} else if err != nil {
				s.Free(held)
				return
			}
			held += s.FrameBytes()
			say(t, s, pong(uint64(held)))
		}
	}))
	large := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{Statements: []*sqlpb.Statement{{Sql: strings.Repeat("x", 4<<20)}}}}}
	c := r.client(n)
	open := func() *Conn {
		s := c.open(t)
		say(t, s, ping(1))
		hear(t, s)
		return s
	}
	first, second := open(), open()
	say(t, first, large)
	if got := hear(t, first).GetPong().GetId(); got < 4<<20 {
		t.Errorf("a request of 4 MiB is counted as %d bytes", got)
	}
	say(t, second, ping(2))
	hear(t, second)
	say(t, second, large)
	if got := hear(t, second).GetError().GetMessage(); !strings.Contains(got, "limit user_bytes") {
		t.Errorf("a second one is answered with %q", got)
	}
	first.Close()
	await(t, "the first session to end", func() bool { return n.Counters().Sessions == 0 })
	third := open()
	say(t, third, large)
	if got := hear(t, third).GetPong().GetId(); got < 4<<20 {
		t.Errorf("after the first has ended a third one is answered with %d", got)
	}
}
