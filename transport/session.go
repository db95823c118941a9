package transport

import (
	"context"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Session is a session of a client, or of a peer on behalf of a client, with the protocol of sql.proto. If its first
// frame does not arrive within Limits.FirstFrame, Recv returns ErrFirstFrame.
type Session struct {
	// Frames is the client's connection (*Conn), or a stream of the connection with a peer (*Stream).
	Frames
	// Guest applies the limits for users. They do not apply to sessions that a peer relays, because they apply on the
	// node with which the client is connected.
	*Guest
	// Principal is the identity in the certificate of the client or peer. It is empty for a client without a
	// certificate.
	Principal identity.Principal
	// Peer is the node that relays the session, or 0.
	Peer   raft.ID
	Remote net.Addr
}

// Frames transfers frames in both directions. Stream documents the methods.
type Frames interface {
	Send(proto.Message) error
	Flush() error
	Recv(proto.Message) error
	Cancel(code uint32)
	Context() context.Context

	expect(within time.Duration, limit int, large func(int) error) error
	stopReceiving()
	finish(within time.Duration) error
}

// serveClient serves a client's connection or channel. A certificate alone proves no rights, because the cluster
// manages users and rights, and not the authority. Until Admit has succeeded, the connection keeps its place among the
// arrivals.
func (e *Endpoint) serveClient(c *Conn, made *shown) {
	if !e.holdClient(c) {
		c.Close()
		return
	}
	defer e.releaseClient(c)
	state := c.tls.ConnectionState()
	if now := e.shown.Load(); now != made && now.identity.Refuses(state) != nil {
		c.Close()
		return
	}
	var who identity.Principal
	if len(state.PeerCertificates) > 0 {
		var err error
		if who, err = identity.PrincipalOf(state); err != nil {
			e.refuse(c.RemoteAddr(), err)
			c.Close()
			return
		}
	}
	late := time.AfterFunc(e.config.Limits.FirstFrame, func() {
		if e.arrivals.remove(c.line) {
			c.Close()
		}
	})
	defer late.Stop()
	if c.isShared() {
		e.serveShared(c)
		return
	}
	guest := e.Guest(c.RemoteAddr())
	defer guest.Leave()
	guest.admitted = func() { e.arrivals.remove(c.line) }
	e.serveSession(&Session{Frames: c, Guest: guest, Principal: who, Remote: c.RemoteAddr()}, nil)
}

// serveShared serves the channels of a shared connection. Each one is an arrival like a new connection. The shared connection
// needs no place of its own after its first channel, because it ends with its last one.
func (e *Endpoint) serveShared(c *Conn) {
	violation := newShared(c, nodeWindow, func(line *channel) {
		e.arrivals.remove(c.line)
		session := newChannelConn(line)
		if !e.arrivals.add(line, func() { session.Close() }) {
			session.Close()
			return
		}
		e.group.Go(func() { e.serveChannel(session, line) })
	}).run()
	if violation != nil {
		e.refuse(c.RemoteAddr(), violation)
	}
}

// serveChannel serves the session of a channel. The limits and checks of a handshake apply to it, because a connection may
// outlive its certificate. If they refuse the channel, the client learns the reason from a new connection.
func (e *Endpoint) serveChannel(c *Conn, line *channel) {
	defer e.protectSocket(line)
	defer e.arrivals.remove(line)
	defer c.Close()
	shown := e.shown.Load()
	if e.admission.await(c.ctx, line.RemoteAddr()) == nil && shown.sessions.VerifyConnection(c.tls.ConnectionState()) == nil {
		line.accept()
		e.serveClient(c, shown)
	}
}

// holdClient registers a connection, so that Close closes it. It returns false if Close has begun.
func (e *Endpoint) holdClient(c *Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.clients[c] = struct{}{}
	}
	return !e.closed
}

func (e *Endpoint) releaseClient(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.clients, c)
}

// serveSession serves a session until OnSession returns. If refused is not nil, it sends this error instead.
func (e *Endpoint) serveSession(s *Session, refused error) {
	// When the Endpoint closes, Recv returns, and the session can still send its last frames.
	unhook := context.AfterFunc(e.ctx, s.stopReceiving)
	defer unhook()
	defer s.finish(finishTimeout)
	if refused != nil {
		e.counters.turnedAway.Add(1)
		const codeBusy = 5 // SQLITE_BUSY
		busy := failure(sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, "database is locked: "+refused.Error())
		busy.GetError().Code, busy.GetError().ExtendedCode = codeBusy, codeBusy
		// An error means that the client has disconnected.
		_ = s.Send(busy)
		return
	}
	if e.config.OnSession == nil {
		_ = s.Send(failure(sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, "this node serves no sessions"))
		return
	}
	hold := func(bytes int) error { return s.HoldFrame(s.Context(), bytes) }
	if err := s.expect(e.config.Limits.FirstFrame, maxHello, hold); err != nil {
		return // it was closed meanwhile
	}
	e.config.OnSession(s.Context(), s)
}

// finishTimeout is the maximum time that an ended session waits until its client has read the last frames.
const finishTimeout = 250 * time.Millisecond

// failure returns an error frame for a whole session.
func failure(class sqlpb.Class, retry sqlpb.Retry, message string) *sqlpb.ServerFrame {
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: &sqlpb.Error{
		Class: class, Retry: retry, Message: message, Offset: -1}}}
}
