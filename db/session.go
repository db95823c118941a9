package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/access"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/pipe"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// maxClientName is the maximum length of a client's name in bytes.
	maxClientName = 256
	// supersededCode is the code with which a stream is cancelled after the client has resumed its session on another
	// one.
	supersededCode = 3
	// revokedCode is the code with which a stream is cancelled after the user of its session has lost a right.
	revokedCode = 4
	// panickedCode is the code with which a stream is cancelled after a panic.
	panickedCode = 5
	// silentCode is the code with which a stream is cancelled whose client does not answer.
	silentCode = 6
)

// errPanicked ends a session in which the node panicked.
var errPanicked = errors.New("the node panicked while it served the session")

// errSuperseded ends a session that its client has resumed on another stream.
var errSuperseded = errors.New("the session was opened again")

// stream connects a session with its client. It is a *transport.Conn, or a *transport.Stream if a peer relays the session,
// whose documentation applies to the methods, or the node's end of a pipe to a client in this process.
type stream interface {
	Send(proto.Message) error
	Flush() error
	Recv(proto.Message) error
	Cancel(code uint32)
	Context() context.Context
}

// limits are the limits of the session's user. They are a *transport.Guest, whose documentation applies to the
// methods, or unlimited.
type limits interface {
	Admit(user string, admin bool) error
	LoginFails() error
	LoginSucceeds()
	FrameBytes() int
	Hold(ctx context.Context, bytes int) error
	Free(bytes int)
}

// unlimited implements limits for a client in this process.
type unlimited struct{}

func (unlimited) Admit(string, bool) error        { return nil }
func (unlimited) LoginFails() error               { return nil }
func (unlimited) LoginSucceeds()                  {}
func (unlimited) FrameBytes() int                 { return 0 }
func (unlimited) Hold(context.Context, int) error { return nil }
func (unlimited) Free(int)                        {}

// session serves one SQL session, which is one stream. It runs one request at a time, and handles Cancel and Ping
// during the request.
//
// One goroutine reads the stream and answers what needs no waiting. Another one executes the requests, and informs the
// client of a new leader between them.
type session struct {
	node      *Node
	stream    stream
	principal identity.Principal // identity of the client or the peer that opened the connection
	limits    limits
	account   access.Account // user of the session
	lastRole  atomic.Uint32  // role of the user at the last check
	relayed   bool           // the session is relayed by a peer; its requests are not relayed again
	peer      raft.ID
	id        [16]byte
	level     sqlpb.Level
	client    string
	remote    string // address of the client, or of the peer that relays the session
	started   time.Time
	stop      context.CancelCauseFunc
	// tx is the session's transaction, or nil. deferred is instead the Begin of one that has executed no statement, and holds
	// neither the write lock nor a snapshot. stopProbes ends the probes of a client that holds the write lock. heldBytes is the
	// part of the user's memory that the current answer occupies. Only the goroutine that executes the requests uses them.
	tx         transaction
	deferred   *sqlpb.Begin
	stopProbes func()
	heldBytes  int
	// heavy reports whether the session's newest write was heavy. The next one is then tried first, because programs often
	// repeat a statement with other values. Only the goroutine that executes the requests uses it.
	heavy bool
	// kind and requestLevel describe the current request for the metrics. Only the goroutine that executes the requests uses
	// them.
	kind         measure.RequestKind
	requestLevel sqlpb.Level

	// requests passes accepted requests to the goroutine that executes them. It has room for all of them. The reader closes it.
	requests      chan *sessionRequest
	leaderChanged chan struct{} // holds a token while the client must be informed of a new leader
	out           sync.Mutex    // guards the sending half of stream

	mu sync.Mutex // guards the fields below
	// accepted contains the requests that have not ended, in their order. The first one runs.
	accepted []*sessionRequest
	// statement is the newest statement. transacting reports that a transaction is open.
	statement   string
	transacting bool
	// left is set when the node closes. It closes the channel that leave has returned.
	left context.CancelFunc

	relay atomic.Pointer[relay] // to the leader, or nil; only the goroutine that executes the requests opens it
}

// serveSession is the OnSession callback of the transport.
func (n *Node) serveSession(ctx context.Context, in *transport.Session) {
	n.serve(ctx, &session{limits: in, stream: in.Frames, principal: in.Principal, relayed: in.Peer != 0, peer: in.Peer, remote: in.Remote.String()})
}

// serve serves a session until it ends.
func (n *Node) serve(ctx context.Context, s *session) {
	s.node, s.started = n, time.Now()
	s.requests, s.leaderChanged = make(chan *sessionRequest, maxAccepted), make(chan struct{}, 1)
	ctx, leave, ok := n.life.Enter(ctx)
	if !ok {
		s.send(fault.Frame(0, fault.ShuttingDown()))
		return
	}
	defer leave()
	hello, err := s.readHello()
	if err == nil {
		err = s.initialize(ctx, hello)
	}
	if err != nil {
		s.send(fault.Frame(0, err))
		return
	}
	ctx, s.stop = context.WithCancelCause(ctx)
	defer s.stop(nil)
	// The session is added before the Welcome is sent, so that its client is informed of each later change of the leader.
	n.sessions.add(s)
	s.auditLogin(nil)
	defer n.sessions.remove(s)
	if own, is := s.stream.(*pipe.NodeEnd); is {
		own.SetQuick(s.quickHere) // the client sends no request before it receives the Welcome
	}
	s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Welcome{Welcome: n.welcome(s.id)}})
	go s.readFrames(ctx)
	s.executeRequests()
	s.endTransaction(errSessionEnded)
	s.dropRelay()
	for r := range s.requests { // waits for the reader; requests remain only after a panic
		s.endRequest(r)
	}
	if n.life.Context().Err() != nil {
		// All requests that were read have been answered. This error tells the client that later ones were not executed.
		s.send(fault.Frame(0, fault.ShuttingDown()))
	}
}

// readHello reads the first frame.
func (s *session) readHello() (*sqlpb.Hello, *fault.Error) {
	var frame sqlpb.ClientFrame
	if err := s.stream.Recv(&frame); err != nil {
		if s.node.life.Context().Err() != nil {
			return nil, fault.ShuttingDown()
		}
		return nil, fault.Protocol("reading the first frame: %v", err)
	}
	hello := frame.GetHello()
	switch {
	case hello == nil:
		return nil, fault.Protocol("the first frame of a session must be hello")
	case hello.Version == 0:
		return nil, fault.Protocol("hello names no version of the session protocol; this node supports version %d", cluster.ProtocolVersion)
	case hello.Version > cluster.ProtocolVersion:
		return nil, fault.Protocol("the client speaks version %d of the session protocol and this node version %d: use an older client or a newer node",
			hello.Version, cluster.ProtocolVersion)
	case len(hello.Client) > maxClientName:
		return nil, fault.Protocol("the client's name has %d bytes and may have %d", len(hello.Client), maxClientName)
	case hello.OnBehalf != nil && !s.relayed:
		return nil, fault.Denied("only a member of the cluster may relay the requests of a client")
	}
	return hello, checkLevel(hello.Level)
}

// initialize authenticates the client and sets the properties of the session from hello.
func (s *session) initialize(ctx context.Context, hello *sqlpb.Hello) *fault.Error {
	if refused := s.authenticate(ctx, hello); refused != nil {
		return refused
	}
	role, _ := s.node.access.UserRole(&s.account) // authenticate has checked the error
	s.lastRole.Store(uint32(role))
	switch len(hello.Session) {
	case 0:
		s.id = s.node.newSessionID(s.account.Name)
	case len(s.id):
		if s.id = [16]byte(hello.Session); s.id != withUserHash(s.account.Name, s.id) {
			return fault.Denied("the session is not one of %s: open a new one", s.account.Name)
		}
	default:
		return fault.Protocol("a session id has 16 bytes, not %d", len(hello.Session))
	}
	s.level, s.client = cmp.Or(hello.Level, sqlpb.Level_LEVEL_SESSION), hello.Client
	return nil
}

// checkLevel returns an error for an unknown level, because a newer version may define one with stronger guarantees.
func checkLevel(level sqlpb.Level) *fault.Error {
	if _, known := sqlpb.Level_name[int32(level)]; !known {
		return fault.Protocol("this node does not know level %d", level)
	}
	return nil
}

func (n *Node) welcome(session [16]byte) *sqlpb.Welcome {
	leader, _, _ := n.replica.Leader()
	return &sqlpb.Welcome{
		Version: cluster.ProtocolVersion, Node: uint64(n.self.Node), Cluster: n.clusterID[:], Session: session[:],
		Leader: uint64(leader), Members: n.cluster.WireMembers(), ClusterTime: n.engine.LastTime(),
		Index: uint64(n.replica.Applied()), Product: "rsqld " + n.version,
		Epoch: n.self.Epoch.String(),
	}
}

// readFrames reads the stream until it ends or a frame ends the session. It then cancels the accepted requests.
func (s *session) readFrames(ctx context.Context) {
	defer close(s.requests)
	for s.recoverPanic(func() error { return s.serveFrame(ctx) }) == nil {
	}
	s.stop(context.Cause(s.node.life.Context())) // the stream may end before ctx reports that the node closes
}

// serveFrame reads a frame, and answers it or passes its request on. An error ends the session.
func (s *session) serveFrame(ctx context.Context) error {
	frame := new(sqlpb.ClientFrame)
	err := s.stream.Recv(frame)
	frameBytes := s.limits.FrameBytes()
	var r *sessionRequest
	defer func() {
		if r == nil { // a request keeps the memory until it ends
			s.limits.Free(frameBytes)
		}
	}()
	var failed *fault.Error
	switch {
	case err == nil:
		r, failed = s.accept(ctx, frame)
	case errors.Is(err, transport.ErrBuffers):
		failed = fault.Busy(err.Error())
	case !errors.Is(err, io.EOF) && ctx.Err() == nil && s.stream.Context().Err() == nil:
		failed = fault.Protocol("reading a frame: %v", err)
	}
	if failed != nil {
		s.send(fault.Frame(0, failed))
		return failed
	}
	if r != nil {
		r.frameBytes = frameBytes
		s.requests <- r
	}
	return err
}

// recoverPanic calls f. If f panics, it ends the session and returns an error.
func (s *session) recoverPanic(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			s.panicked(value)
			err = errPanicked
		}
	}()
	return f()
}

// panicGrace is the time that a client has to receive the error of its session before the stream is cancelled.
const panicGrace = time.Second

// panicked ends the session after a panic. Its transaction and locks are released as at any other end.
func (s *session) panicked(value any) {
	s.node.log.Error("a session panicked", "node", s.node.self.Node, "session", shownID(s.id), "client", s.caller(), "panic", value, "stack", string(debug.Stack()))
	s.stop(errPanicked)
	time.AfterFunc(panicGrace, func() { s.stream.Cancel(panickedCode) })
	s.send(fault.Frame(0, fault.Panicked()))
}

// sendLeader informs the client of the current leader.
func (s *session) sendLeader() {
	if leader, _, _ := s.node.replica.Leader(); leader != 0 {
		s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Moved{
			Moved: &sqlpb.Moved{Leader: uint64(leader), Members: s.node.cluster.WireMembers()}}})
	}
}

// send sends frames and flushes them. Callers may ignore its error, because the reader of the stream receives an error
// too.
func (s *session) send(frames ...*sqlpb.ServerFrame) *fault.Error {
	s.out.Lock()
	defer s.out.Unlock()
	var err error
	for _, frame := range frames {
		if err == nil {
			err = s.stream.Send(frame)
		}
	}
	if err == nil {
		err = s.stream.Flush()
	}
	if err != nil {
		return fault.Protocol("sending: %v", err)
	}
	return nil
}

// holdMemory reserves memory of the session's user for a part of the answer. The memory is released when the request
// has ended.
func (s *session) holdMemory(ctx context.Context, bytes int) *fault.Error {
	if bytes <= transport.SmallFrame || bytes <= s.heldBytes {
		return nil
	}
	if err := s.limits.Hold(ctx, bytes-s.heldBytes); errors.Is(err, transport.ErrBuffers) {
		return fault.Busy(err.Error())
	} else if err != nil {
		return fault.Ended(ctx)
	}
	s.heldBytes = bytes
	return nil
}

// caller returns the user and the address of the client for messages.
func (s *session) caller() string {
	if s.relayed {
		return fmt.Sprintf("%s, through node %d", s.account.Name, s.peer)
	}
	return s.account.Name + " at " + s.remote
}

// ID implements store.Owner.
func (s *session) ID() []byte { return s.id[:] }

// Describe implements store.Owner.
func (s *session) Describe() string {
	return fmt.Sprintf("session %s of %s", shownID(s.id), s.caller())
}
