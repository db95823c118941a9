package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/descriptors"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/admin"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/longwrite"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/member"
	"github.com/rsqld/rsqld/db/internal/node/migrate"
	"github.com/rsqld/rsqld/db/internal/node/report"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/node/trust"
	"github.com/rsqld/rsqld/db/internal/node/verify"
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
	versions  cluster.Versions
	secret    identity.Secret // zero if the node was started without one

	place        atomic.Pointer[address.Place] // where peers and clients connect to
	listensOnAll bool                          // by its own choice, so that its place follows the network

	databases *engine.Set
	engine    *engine.Engine // of the database default, which also describes the cluster
	endpoint  *transport.Endpoint
	replica   *replica.Replica
	wal       *wal.WAL // owned and closed by the replica

	// These exist before the endpoint and the replica, which use them.
	fuse       *durable.Fuse
	volume     *disk.Volume
	keyring    *trust.Keyring
	keeper     *heal.Keeper
	history    *heal.History
	incidents  *incident.List
	quarantine *heal.Quarantine
	arrivals   *snapshot.Arrivals // stores incoming snapshots
	memory     *memory.Budget
	clocks     *cluster.Clocks
	space      *disk.Reports
	measured   *measure.Counters
	journal    *watch.Journal
	tracer     *watch.Tracer

	// These are created by assemble, in this order. They may be used after opened is closed.
	disk           *disk.Monitor
	cluster        *cluster.Cluster
	peers          *cluster.Peers
	clock          *cluster.Clock
	progress       *cluster.Progress
	healer         *heal.Healer
	judge          *heal.Judge
	repairer       *heal.Repairer
	stores         *store.Stores
	longWrites     *longwrite.Coordinator
	upgrader       *store.Upgrader
	trust          *trust.Keeper
	access         *access.Checker
	members        *member.Manager
	verifier       *verify.Verifier
	sessions       *session.Server
	incidentSender *incident.Sender
	witness        *archiveWitness
	report         *report.Reporter
	admin          *admin.Admin

	// retention contains the present sizes of the log. It is nil until all parts are ready.
	retention atomic.Pointer[disk.LogSizes]
	// isLogYielding reports whether something else needs the space of the log.
	isLogYielding atomic.Bool
	// catchUps are the peers that catch up from a snapshot of this node.
	catchUps disk.CatchUps
	// execution is the execution version after the last batch. Only the applier uses it.
	execution uint32

	archive atomic.Pointer[archive.Uploader] // nil without an archive
	fitness sync.Mutex                       // guards unfit
	unfit   bool                             // the core knows that this node should not lead

	// opened is closed when all parts of the node are ready. Earlier messages and requests wait or are dropped.
	opened   chan struct{}
	life     *task.Lifetime
	closing  sync.Once
	closeErr error
	// syncWatcher runs watchSyncs, which needs the endpoint after the end of life.
	syncWatcher sync.WaitGroup
}

// Open starts the node in the data directory config.Data. If the directory contains no node, Open joins the cluster at
// config.Join, or founds a new cluster if that is empty. Errors caused by an invalid Config wrap ErrUsage. If another
// process uses the directory, the error is ErrInUse. The caller must close the Node.
func Open(ctx context.Context, config Config) (*Node, error) {
	full, err := config.withDefaults()
	if err != nil {
		return nil, errors.Join(err, config.closeSockets())
	}
	n := &Node{
		config: full, versions: full.Versions, opened: make(chan struct{}), life: task.NewLifetime(),
		memory: memory.New(full.Memory), clocks: cluster.NewClocks(full.machine.Clock, full.MaxClockAhead), space: new(disk.Reports),
		measured: new(measure.Counters), journal: new(watch.Journal), tracer: new(watch.Tracer), fuse: durable.NewFuse(),
	}
	n.log = slog.New(n.journal.Handler(full.Logger.Handler()))
	if limit := full.fileLimit; limit < descriptors.Low {
		n.log.Warn("the limit for open files is low: raise it to 65536 with ulimit -n or LimitNOFILE",
			"limit", limit, "connections", full.Limits.Connections, "http_connections", descriptors.Divide(limit).HTTP,
			"readers", full.MaxReaders, "open_databases", full.maxOpen)
	}
	if n.dir, err = datadir.Open(full.Data); err != nil {
		n.life.End()
		return nil, errors.Join(err, config.closeSockets())
	}
	n.config.machine.LogFiles = n.dir.Guard(n.fuse.Files(n.config.machine.LogFiles))
	n.volume = disk.NewVolume(disk.VolumeConfig{Dir: n.dir, DiskSpace: n.config.machine.DiskSpace})
	_, size, err := n.volume.Space()
	if err == nil {
		n.config.fitDisk(size, n.memory.Limit())
		err = n.openParts(ctx)
	}
	if err != nil {
		n.life.End()
		err = cmp.Or(n.dir.Check(), n.fuse.Err(), err) // the cause precedes its effects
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
	known, err := n.loadSelf()
	if err == nil {
		err = n.dir.HoldParts()
	}
	if err != nil {
		return errors.Join(err, n.config.closeSockets())
	}
	conn := newSockets(&n.config)
	if err := n.identify(ctx, conn, known); err != nil {
		return errors.Join(err, conn.Close())
	}
	log, recovered, err := n.openStorage(ctx)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	if known {
		if err := n.resume(ctx, conn); err != nil {
			return errors.Join(err, log.Close(), conn.Close())
		}
	}
	n.finishListening(ctx, conn)
	if err := n.connect(conn, log, recovered); err != nil {
		return err
	}
	n.assemble()
	n.start()
	n.syncWatcher.Go(func() { n.watchSyncs(n.life.Context()) })
	n.log.Info("node is up", "node", n.self.Node, "name", n.self.Name, "cluster", n.self.Cluster, "address", n.Address())
	return nil
}

// ID returns the node's ID.
func (n *Node) ID() raft.ID { return n.self.Node }

// Name returns the node's name.
func (n *Node) Name() string { return n.self.Name }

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
