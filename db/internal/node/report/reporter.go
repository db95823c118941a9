package report

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/member"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/node/trust"
	"github.com/rsqld/rsqld/db/internal/node/verify"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
)

// Config contains what a Reporter depends on.
type Config struct {
	Address   func() string
	CatchUps  *disk.CatchUps
	Clock     *cluster.Clock
	Cluster   *cluster.Cluster
	ClusterID identity.Cluster
	Disk      *disk.Monitor
	Endpoint  *transport.Endpoint
	Databases *engine.Set
	Journal   *watch.Journal
	Judge     *heal.Judge
	Keyring   *trust.Keyring
	Life      *task.Lifetime
	Measured  *measure.Counters
	Members   *member.Manager
	Progress  *cluster.Progress
	Replica   *replica.Replica
	Self      datadir.Node
	Sessions  *session.Server
	Space     *disk.Reports
	Tracer    *watch.Tracer
	Stores    *store.Stores
	// Uploader returns that of the archive, or nil.
	Uploader func() *archive.Uploader
	// PortAdvice returns what an operator should know about the port of the node.
	PortAdvice func(context.Context) []string
	// AcceptsGaps reports whether all that the archive lacks is acknowledged.
	AcceptsGaps func() bool
	Incidents   *incident.List
	Keeper      *heal.Keeper
	Verifier    *verify.Verifier
	Version     string
	Volume      *disk.Volume
	WAL         *wal.WAL
}

// Reporter describes the state of a node.
type Reporter struct {
	address   func() string
	catchUps  *disk.CatchUps
	clock     *cluster.Clock
	cluster   *cluster.Cluster
	clusterID identity.Cluster
	disk      *disk.Monitor
	endpoint  *transport.Endpoint
	databases *engine.Set
	engine    *engine.Engine // of the database default
	journal   *watch.Journal
	judge     *heal.Judge
	keyring   *trust.Keyring
	life      *task.Lifetime
	measured  *measure.Counters
	members   *member.Manager
	progress  *cluster.Progress
	replica   *replica.Replica
	self      datadir.Node
	sessions  *session.Server
	space     *disk.Reports
	tracer    *watch.Tracer
	stores    *store.Stores
	uploader  func() *archive.Uploader
	incidents *incident.List
	keeper    *heal.Keeper
	verifier  *verify.Verifier
	version   string
	volume    *disk.Volume
	wal       *wal.WAL

	acceptsGaps func() bool
	portAdvice  func(context.Context) []string

	// httpAddress is nil without an HTTP server.
	httpAddress atomic.Pointer[httpAddress]
	hub         *watch.Hub

	mu     sync.Mutex // guards the fields below
	checks []func() []control.Warning
	// surveyed is the last survey for the metrics that has ended, and surveying the one that runs. Both may be nil.
	surveyed, surveying *surveyRun
}

// New returns a Reporter. It starts no goroutine.
func New(c Config) *Reporter {
	rp := &Reporter{
		address: c.Address, clock: c.Clock, cluster: c.Cluster, clusterID: c.ClusterID, disk: c.Disk,
		endpoint: c.Endpoint, databases: c.Databases, engine: c.Databases.Default(), journal: c.Journal, keyring: c.Keyring, life: c.Life,
		judge: c.Judge, members: c.Members, incidents: c.Incidents, acceptsGaps: c.AcceptsGaps,
		measured: c.Measured, progress: c.Progress, replica: c.Replica, self: c.Self, sessions: c.Sessions,
		space: c.Space, stores: c.Stores, tracer: c.Tracer, uploader: c.Uploader, verifier: c.Verifier, keeper: c.Keeper,
		version: c.Version, volume: c.Volume, wal: c.WAL, portAdvice: c.PortAdvice, catchUps: c.CatchUps,
	}
	rp.hub = watch.NewHub(source{rp})
	return rp
}

// httpAddress is the URL of the node's HTTP server, and the address that the node had when it was set.
type httpAddress struct{ url, node string }

// SetHTTPAddress sets the URL at which other members reach the HTTP server of this node.
func (rp *Reporter) SetHTTPAddress(url string) { rp.httpAddress.Store(&httpAddress{url, rp.address()}) }

// HTTPAddress returns the URL of the node's HTTP server, or "". If it names the node's host, it moves with the node.
func (rp *Reporter) HTTPAddress() string {
	if set := rp.httpAddress.Load(); set != nil {
		inURL := func(node string) string { return "//" + strings.TrimSuffix(node, address.Port(node)) }
		return strings.Replace(set.url, inURL(set.node), inURL(rp.address()), 1)
	}
	return ""
}
