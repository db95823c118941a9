package db

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/access"
	"github.com/rsqld/rsqld/db/internal/admin"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/heal"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/member"
	"github.com/rsqld/rsqld/db/internal/migrate"
	"github.com/rsqld/rsqld/db/internal/report"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/internal/trust"
	"github.com/rsqld/rsqld/db/internal/verify"
	"github.com/rsqld/rsqld/db/memory"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
)

// Node is a running member of a cluster. Its methods are safe for concurrent use.
type Node struct {
	config    Config
	log       *slog.Logger
	dir       *datadir.Dir
	self      datadir.Node
	clusterID identity.Cluster
	version   string // of this program
	versions  cluster.Versions
	address   string          // the address that peers and clients connect to
	secret    identity.Secret // zero if the node was started without one

	engine   *engine.Engine
	endpoint *transport.Endpoint
	replica  *replica.Replica
	wal      *wal.WAL // owned and closed by the replica

	memory   *memory.Budget
	clocks   *cluster.Clocks
	arrivals *snapshot.Arrivals // stores incoming snapshots
	space    *disk.Reports
	fitness  sync.Mutex // guards unfit
	unfit    bool       // the core knows that this node should not lead
	measured *measure.Counters
	archive  atomic.Pointer[archive.Uploader] // nil without an archive

	journal *watch.Journal
	tracer  *watch.Tracer

	volume     *disk.Volume
	disk       *disk.Monitor
	cluster    *cluster.Cluster
	peers      *cluster.Peers
	clock      *cluster.Clock
	progress   *cluster.Progress
	quarantine *heal.Quarantine
	healer     *heal.Healer
	store      *store.Store
	uploads    *store.Uploads
	upgrader   *store.Upgrader
	keyring    *trust.Keyring
	trust      *trust.Keeper
	access     *access.Checker
	members    *member.Manager
	verifier   *verify.Verifier
	sessions   *session.Server
	report     *report.Reporter
	admin      *admin.Admin

	// opened is closed when all parts of the node are ready. Earlier messages and requests wait or are dropped.
	opened   chan struct{}
	life     *task.Lifetime
	closing  sync.Once
	closeErr error
}

// Open starts the node in the data directory config.Data. If the directory contains no node, Open joins the cluster at
// config.Join, or founds a new cluster if that is empty. Errors caused by an invalid Config wrap ErrUsage. If another
// process uses the directory, the error is ErrInUse. The caller must close the Node.
func Open(ctx context.Context, config Config) (*Node, error) {
	full, err := config.withDefaults()
	if err != nil {
		return nil, errors.Join(err, config.closeSockets())
	}
	n := &Node{config: full, memory: memory.New(full.Memory), opened: make(chan struct{}),
		version: Version, versions: full.Versions,
		clocks: cluster.NewClocks(full.Clock, full.MaxClockAhead), space: new(disk.Reports)}
	n.measured, n.tracer, n.journal = new(measure.Counters), new(watch.Tracer), new(watch.Journal)
	n.log = slog.New(n.journal.Handler(full.Logger.Handler()))
	n.life = task.NewLifetime()
	if n.dir, err = datadir.Open(full.Data); err != nil {
		n.life.End()
		return nil, errors.Join(err, config.closeSockets())
	}
	n.volume = disk.NewVolume(disk.VolumeConfig{
		Dir: n.dir, DiskSpace: n.config.DiskSpace,
	})
	_, size, err := n.volume.Space()
	if err == nil {
		n.config.fitDisk(size)
		err = n.openParts(ctx)
	}
	if err != nil {
		n.life.End()
		return nil, errors.Join(err, n.closeParts())
	}
	return n, nil
}

func (n *Node) openParts(ctx context.Context) error {
	for _, v := range n.config.Versions { // a new node needs their fingerprints before it opens its database
		if err := v.Library.SelfTest(); err != nil {
			return errors.Join(fmt.Errorf("testing SQLite %s: %w", v.Library.Version, err), n.config.closeSockets())
		}
	}
	if err := migrate.Start(ctx, n.dir, n.log); err != nil {
		return errors.Join(err, n.config.closeSockets())
	}
	conn, err := n.listen()
	if err != nil {
		return err
	}
	if err := n.identify(ctx, conn.packets); err != nil {
		return errors.Join(err, conn.Close())
	}
	log, recovered, err := n.openLog(ctx)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	if err := n.connect(conn, log, recovered); err != nil {
		return err
	}
	n.assemble()
	n.start()
	n.log.Info("node is up", "node", n.self.Node, "name", n.self.Name, "cluster", n.self.Cluster, "address", n.address)
	return nil
}

// logError explains why the log cannot be opened. A node without its log must not run with its old ID: it no longer
// knows which entries it acknowledged and how it voted, and the other nodes rely on both.
func (n *Node) logError(err error) error {
	if errors.Is(err, wal.ErrNoLog) {
		return fmt.Errorf("%s belongs to node %d, but its log is missing (%w): a node without its log must not vote with its old ID; restore wal/, or remove the node from the cluster (`rsqld remove %d`) and join as a new one with an empty --data",
			n.dir.Path, n.self.Node, err, n.self.Node)
	}
	return fmt.Errorf("opening the log: %w", err)
}

// listen opens the node's sockets before the node creates or requests anything, so that an error of a socket has no side
// effects.
func (n *Node) listen() (*sockets, error) {
	s := &sockets{packets: n.config.PacketConn}
	if n.config.Listener != nil {
		s.clients = append(s.clients, n.config.Listener)
	}
	if s.packets == nil {
		packets, clients, err := transport.OpenSockets(n.config.Listen)
		if err != nil {
			return nil, fmt.Errorf("%w; choose another --listen, or stop the process that uses it", err)
		}
		s.packets, s.clients = packets, append(s.clients, clients)
		if local := n.listenLocal(); local != nil {
			s.clients = append(s.clients, local)
		}
	}
	if n.address = n.config.Advertise; n.address == "" {
		n.address = s.packets.LocalAddr().String()
	}
	return s, nil
}

// sockets are the UDP socket of a node and the listeners for its clients.
type sockets struct {
	packets net.PacketConn
	clients []net.Listener
}

func (s *sockets) Close() error {
	errs := []error{s.packets.Close()}
	for _, l := range s.clients {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}

// maxSocketPath is the maximum length of the path of a Unix socket (unix(7)).
const maxSocketPath = 107

// listenLocal opens the Unix socket in the data directory, which only the user of the node may use, like the files
// beside it. It replaces the socket of a process that was killed. Without it, clients on this machine use TCP.
func (n *Node) listenLocal() net.Listener {
	path := n.dir.File(driver.SocketFile)
	var l net.Listener
	err := os.Remove(path) // the lock of the directory proves that no other process uses it
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("its path has more than %d bytes", maxSocketPath)
		if len(path) <= maxSocketPath {
			l, err = net.Listen("unix", path)
		}
	}
	if err == nil {
		if err = os.Chmod(path, 0o600); err == nil {
			return l
		}
		err = errors.Join(err, l.Close())
	}
	n.log.Info("clients on this machine use TCP, because the Unix socket cannot be opened", "path", path, "err", err)
	return nil
}

// identify loads the identity of the node, or creates it by joining or founding a cluster.
func (n *Node) identify(ctx context.Context, conn net.PacketConn) error {
	var err error
	if n.secret, err = join.ReadSecret(n.config.JoinSecret); err != nil {
		return err
	}
	self, known, err := n.dir.Load()
	if err == nil && !known {
		err = n.config.checkCredentials()
	}
	if err != nil {
		return err
	}
	if self, err = offline.FinishRecovery(n.dir, self, n.config.LogFiles); err != nil {
		return err
	}
	if n.self = self; known && self.Address != n.address { // clients on this machine compare it with the address that they want
		n.self.Address = n.address
		if err := n.dir.Commit(n.self); err != nil { // the disk may be full
			n.log.Warn("the new address of the node was not stored", "node", self.Node, "address", n.address, "err", err)
		}
	}
	switch {
	case known && n.secret.IsZero() && (len(n.config.Join) > 0 || n.config.Token != ""):
		n.log.Info("the directory already contains a node: --join-token is not needed, and --join only if the node cannot find the others", "node", self.Node)
	case !known:
		n.self, err = n.becomeMember(ctx, conn)
	}
	if err != nil {
		return err
	}
	if n.clusterID, err = n.self.ClusterID(); err != nil {
		return err
	}
	n.keyring = trust.NewKeyring(trust.KeyringConfig{
		ClusterID: n.clusterID, Dir: n.dir, Log: n.log, MemberKey: n.memberKey, Self: n.self,
		CertificateLifetime: n.config.CertificateLifetime,
	})
	return n.keyring.Load()
}

func (n *Node) walOptions(cluster identity.Cluster, node raft.ID) wal.Options {
	return wal.Options{Files: n.measured.TimeSyncs(n.config.LogFiles), Dir: n.dir.File("wal"), Cluster: cluster, Node: node, Seed: rand.Uint64(),
		SegmentSize: n.config.LogSegmentBytes}
}

// connect starts the endpoint and the replica. They need each other: until both run, messages of peers are dropped.
func (n *Node) connect(conn *sockets, log *wal.WAL, recovered wal.Recovered) (err error) {
	var running atomic.Pointer[replica.Replica]
	n.endpoint, err = transport.Listen(transport.Config{
		Conn: conn.packets, Listeners: conn.clients, Identity: n.keyring.Identity(), Epoch: n.self.Epoch,
		Executions: n.versions.Executions(), Execution: n.engine.Execution, Logger: n.log,
		Incarnation: transport.Incarnation(n.config.Clock()), Limits: n.config.Limits, Memory: &n.memory.Requests,
		OnMessage: func(m raft.Message) {
			measure.TraceReceived(m, n.tracer)
			if r := running.Load(); r != nil {
				r.Step(m)
			}
		},
		OnUnreachable: func(id raft.ID) {
			if r := running.Load(); r != nil {
				r.Unreachable(id)
			}
		},
		JoinSecret: n.secret,
		OnCloned:   n.stopClone,
		Now:        n.config.Clock,
		OnClock:    n.clocks.Receive,
		Age:        n.engine.Age,
		OnAge:      n.onAge,
		Space:      n.space.Local,
		OnSpace:    n.space.SetPeer,
		OnSession:  n.onSession, OnJoin: n.onJoin, OnKey: n.onKey, OnSnapshot: n.onSnapshot,
	})
	if err != nil {
		return errors.Join(fmt.Errorf("opening the endpoint: %w", err), log.Close(), conn.Close())
	}
	var archivedIndex func() raft.Index
	if n.config.Archive != nil {
		archivedIndex = n.archivedIndex
	}
	n.replica, err = replica.Open(replica.Config{
		Archived: archivedIndex,
		ID:       n.self.Node, Seed: rand.Uint64(), WAL: measure.TraceLog(log, n.tracer), Recovered: recovered,
		Machine: n.measured.Machine(n.engine, n.tracer), Transport: measure.TraceTransport(n.endpoint, n.tracer),
		Snapshots:       snapshotSender{n},
		OnApplied:       n.onApplied,
		ElectionTimeout: n.config.ElectionTimeout, RoundTrip: n.endpoint.RoundTrip, Logger: n.log,
		Limits: replica.Limits{KeepLogBytes: n.config.LogKeepBytes, MaxLogBytes: n.config.LogMaxBytes, KeepLogTime: n.config.LogKeepTime},
	})
	if err != nil {
		return errors.Join(fmt.Errorf("starting the replica: %w", err), log.Close())
	}
	n.wal = log
	running.Store(n.replica)
	return nil
}

// stopClone stops the node because another process runs with a copy of its data directory.
func (n *Node) stopClone(why error) {
	if !n.awaitOpen(n.life.Context()) {
		return
	}
	n.log.Error("the node stops because another process runs as the same node", "node", n.self.Node, "err", why)
	n.replica.Fail(fmt.Errorf("%w; keep one of the two directories and delete the other: "+
		"a new node joins the cluster with an empty one", why))
}

// ID returns the node's ID.
func (n *Node) ID() raft.ID { return n.self.Node }

// Name returns the node's name.
func (n *Node) Name() string { return n.self.Name }

// Address returns the advertised address, HOST:PORT.
func (n *Node) Address() string { return n.address }

// Cluster returns the cluster's ID.
func (n *Node) Cluster() [16]byte { return n.clusterID }

// Done returns a channel that is closed when the node has stopped, either because it was closed or because of an error,
// which Err returns.
func (n *Node) Done() <-chan struct{} { return n.replica.Done() }

// Err returns the error that stopped the node, or nil. The caller must still close the node.
func (n *Node) Err() error {
	if err := n.replica.Err(); !errors.Is(err, replica.ErrClosed) {
		return err
	}
	return nil
}
