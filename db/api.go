package db

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/report"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/watch"
)

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error = fault.Error

// Member is a row of the table of members.
type Member = cluster.Member

// Status is the state of a node and its view of the cluster.
type Status = report.Status

// MaxUploadPiece is the maximum size of a piece in the verb upload, in bytes.
const MaxUploadPiece = restore.MaxPiece

// Init lets the node at address (host:port) create the cluster of the nodes that were started with the same join secret.
// It returns when that node is a member. created is false if the cluster already existed.
func Init(ctx context.Context, address, secret string) (cluster [16]byte, created bool, err error) {
	return join.Init(ctx, address, secret)
}

// PrepareRestore creates the file target, from which a cluster can restore the content of the SQLite database source.
// It does not need a node. See engine.PrepareRestore.
func PrepareRestore(ctx context.Context, source, target string) (engine.Restorable, error) {
	return engine.PrepareRestore(ctx, source, target)
}

// Members returns the known members, sorted by ID. Until this node has applied the entry that admitted it, it uses the
// list that it received when it joined: the replicated table may still contain outdated addresses and may not contain
// the leader.
func (n *Node) Members() []Member { return n.cluster.Members() }

// Metrics returns the metrics of the node. docs/metrics.md explains them.
func (n *Node) Metrics() []metric.Family {
	return slices.Concat(n.report.Metrics(), n.archiveMetrics(), n.admin.Metrics())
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

// Status returns the state of the node. Its Raft part may be one tick old.
func (n *Node) Status() Status { return n.report.Status() }
