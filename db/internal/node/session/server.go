package session

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Config contains what a Server depends on.
type Config struct {
	Access    *access.Checker
	Clock     *cluster.Clock
	Cluster   *cluster.Cluster
	ClusterID identity.Cluster
	Databases *engine.Set
	Life      *task.Lifetime
	Log       *slog.Logger
	Measured  *measure.Counters
	Memory    *memory.Budget
	OnControl func(ctx context.Context, s *Session, c *sqlpb.Control) *sqlpb.ServerFrame
	Progress  Progress
	Replica   *replica.Replica
	Self      datadir.Node
	Stores    *store.Stores
	Tracer    *watch.Tracer
	Version   string

	// The options are those of db.Config.
	MaxStatements int
	SlowStatement time.Duration
}

// Server serves the sessions of a node.
type Server struct {
	removal atomic.Pointer[error] // see RefuseRows

	access    *access.Checker
	clock     *cluster.Clock
	cluster   *cluster.Cluster
	clusterID identity.Cluster
	databases *engine.Set
	life      *task.Lifetime
	log       *slog.Logger
	measured  *measure.Counters
	memory    *memory.Budget
	onControl func(ctx context.Context, s *Session, c *sqlpb.Control) *sqlpb.ServerFrame
	progress  Progress
	replica   *replica.Replica
	self      datadir.Node
	stores    *store.Stores
	tracer    *watch.Tracer
	version   string

	maxStatements int
	slowStatement time.Duration
	// hasOtherZone reports that the time zone of this node is not UTC.
	hasOtherZone bool

	open registry
	// announced is the roster at the last call of AnnounceMembers.
	announced []*sqlpb.Member
}

// New returns a Server. It starts no goroutine.
func New(c Config) *Server {
	return &Server{
		access: c.Access, clock: c.Clock, cluster: c.Cluster, clusterID: c.ClusterID, databases: c.Databases,
		life: c.Life, log: c.Log, measured: c.Measured, memory: c.Memory, onControl: c.OnControl,
		progress: c.Progress, replica: c.Replica, self: c.Self, stores: c.Stores, tracer: c.Tracer, version: c.Version,
		maxStatements: c.MaxStatements, slowStatement: c.SlowStatement, hasOtherZone: !zone.IsUTC(),
	}
}

// ServeRemote is the OnSession callback of the transport.
func (sv *Server) ServeRemote(ctx context.Context, in *transport.Session) {
	sv.serve(ctx, &Session{limits: in, stream: in.Frames, principal: in.Principal, Relayed: in.Peer != 0, Peer: in.Peer, remote: in.Remote.String()})
}

// serve serves a session until it ends.
func (sv *Server) serve(ctx context.Context, s *Session) {
	s.server, s.started = sv, time.Now()
	s.turn, s.probe.session = make(chan struct{}, 1), s
	ctx, leave, ok := sv.life.Enter(ctx)
	if !ok {
		s.Send(fault.Frame(0, fault.ShuttingDown()))
		return
	}
	defer leave()
	hello, err := s.readHello()
	if err == nil {
		err = s.initialize(ctx, hello)
	}
	if err != nil {
		s.Send(fault.Frame(0, err))
		return
	}
	ctx = usage.With(ctx, &s.usage)
	ctx, s.stop = context.WithCancelCause(share.WithUser(ctx, share.NewUser(s.Account.Name, sv.access.Bound(&s.Account))))
	defer s.stop(nil)
	var unbind context.CancelFunc
	s.whileExists, unbind = s.store.WhileExists(ctx)
	defer unbind()
	// The session is added before the Welcome is sent, so that its client is informed of each later change of the cluster.
	s.turn <- struct{}{}
	sv.open.add(s)
	s.auditLogin(nil)
	defer sv.open.remove(s)
	if own, is := s.stream.(*nodeEnd); is {
		quick := s.quickHere
		own.quick.Store(&quick) // the client sends no request before it receives the Welcome
	}
	s.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Welcome{Welcome: sv.welcome(s)}})
	<-s.turn
	loop := newFrameLoop(s)
	loop.run(ctx)
	s.endTransaction(errSessionEnded)
	s.dropRelay()
	loop.endRequests()
	s.turn <- struct{}{} // no Moved follows the end
	if sv.life.Context().Err() != nil {
		// All requests that were read have been answered. This error tells the client that later ones were not executed.
		s.Send(fault.Frame(0, fault.ShuttingDown()))
	}
}

func (sv *Server) welcome(s *Session) *sqlpb.Welcome {
	leader, _, _ := sv.replica.Leader()
	return &sqlpb.Welcome{
		Version: cluster.ProtocolVersion, Node: uint64(sv.self.Node), Cluster: sv.clusterID[:], Session: s.id[:],
		Leader: uint64(leader), Members: sv.progress.Roster(), ClusterTime: sv.databases.LastTime(),
		Index: uint64(sv.replica.Applied()), Product: "rsqld " + sv.version,
		Epoch: sv.self.Epoch.String(), Database: s.database.Name, DatabaseId: uint64(s.database.ID),
		FormerClusters: identity.FormerClusters(sv.databases.Default().State().Predecessors, sv.clusterID),
		OtherZone:      sv.hasOtherZone,
	}
}

// errNodeClosed is returned for new sessions after the node has been closed.
var errNodeClosed = errors.New("this node is closed")

// Local describes a client in this process.
type Local struct {
	Principal identity.Principal
	Remote    string // address for lists and logs
	// Limits are those of the client's user, or nil if there are none.
	Limits Limits
	// Reserve takes memory for a request of a number of bytes. It may be nil.
	Reserve func(ctx context.Context, bytes int) error
	// Leave is called when the session has ended. It may be nil.
	Leave func()
}

// OpenLocal opens a session for a client in this process.
func (sv *Server) OpenLocal(c Local) (driver.Stream, error) {
	client, node := newPipe(sv.life.Context().Done(), c.Reserve)
	s := &Session{stream: node, limits: c.Limits, principal: c.Principal, remote: c.Remote}
	if s.limits == nil {
		s.limits = unlimited{}
	}
	started := sv.life.TryGo(func() {
		if c.Leave != nil {
			defer c.Leave()
		}
		defer node.end(io.EOF)
		sv.serve(node.Context(), s)
	})
	if !started {
		return nil, errNodeClosed
	}
	return client, nil
}
