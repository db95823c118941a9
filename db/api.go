package db

import (
	"context"
	"crypto/tls"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/report"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/watch"
)

// Member is a row of the table of members.
type Member = cluster.Member

// Members returns the known members, sorted by ID. Until this node has applied the entry that admitted it, it uses the
// list that it received when it joined: the replicated table may still contain outdated addresses and may not contain
// the leader.
func (n *Node) Members() []Member { return n.cluster.Members() }

// MaxUploadPiece is the maximum size of a piece in the verb upload, in bytes.
const MaxUploadPiece = restore.MaxPiece

// Certificate returns the node's current certificate.
func (n *Node) Certificate() *tls.Certificate { return &n.keyring.Identity().Certificate }

// Init lets the node at address (host:port) create the cluster of the nodes that were started with the same join secret.
// It returns when that node is a member. created is false if the cluster already existed.
func Init(ctx context.Context, address, secret string) (cluster [16]byte, created bool, err error) {
	return join.Init(ctx, address, secret)
}

// Metrics returns the metrics of the node. docs/metrics.md explains them.
func (n *Node) Metrics() []metric.Family {
	return slices.Concat(n.report.Metrics(), n.archiveMetrics(), n.changesMetrics())
}

// Watch returns the live state of the cluster for the web console.
func (n *Node) Watch() *watch.Hub { return n.report.Hub() }

// Ready returns nil if the node can serve clients: it knows a leader, its disk has space, its data are at most as old as lag,
// its replication is not stuck, and its clock is right. Otherwise the error is the reason. Ready returns within a second.
func (n *Node) Ready(ctx context.Context, lag time.Duration) error {
	if failed := n.report.CheckReady(ctx, lag, cluster.ReadyWait/2); failed != nil {
		return failed
	}
	return nil
}

// Status is the state of a node and its view of the cluster.
type Status = report.Status

// Status returns the state of the node. Its Raft part may be one tick old.
func (n *Node) Status() Status { return n.report.Status() }
