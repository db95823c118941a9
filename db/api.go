package db

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/report"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/transport/identity"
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

// Status is the state of a node and its view of the cluster.
type Status = report.Status

// Status returns the state of the node. Its Raft part may be one tick old.
func (n *Node) Status() Status { return n.report.Status() }

// A restore replaces the content of the cluster with that of a file. The log distributes the file:
//
//	client   prepares the file (PrepareRestore) and sends it in pieces (upload)
//	leader   proposes each piece as an entry, which every replica writes to a file (package db/engine)
//	leader   checks its copy of the complete file, and proposes the entry that installs it (restore)
//
// The visible content does not change before the last entry.

// PrepareRestore creates the file target, from which a cluster can restore the content of the SQLite database source.
// It does not need a node. See engine.PrepareRestore.
func PrepareRestore(ctx context.Context, source, target string) (engine.Restorable, error) {
	return engine.PrepareRestore(ctx, source, target)
}

// JoinToken returns the path of the file with the first standing token. It returns "" if the file does not exist or the
// token is no longer valid.
func (n *Node) JoinToken() string {
	path := n.dir.File(datadir.JoinToken)
	content, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	token, err := identity.ParseToken(string(content))
	if err != nil {
		return ""
	}
	known, ok := n.engine.Token(token.ID())
	founding := n.engine.Cluster() == identity.Cluster{} // the entry that creates the token is not applied yet
	if founding || ok && known.Ended(n.clock.TokenTime()) == nil {
		return path
	}
	return ""
}

// KeyHolder returns a credential with the role admin that is valid for ten minutes, and the address of the node with
// the data directory data. The node may be running. Anyone who can read the files of a voter, which include the
// authority's key, can use it to regain access after all credentials are lost.
func KeyHolder(data string) (credential *identity.Credential, address string, err error) {
	fail := func(err error) (*identity.Credential, string, error) {
		return nil, "", fmt.Errorf("creating a credential from the keys in %s: %w", data, err)
	}
	self, err := datadir.ReadNode(filepath.Join(data, "node.json"))
	if err != nil {
		return fail(err)
	}
	id, err := identity.Load(filepath.Join(data, "tls"))
	if err != nil {
		return fail(err)
	}
	authority, err := id.LoadAuthority(filepath.Join(data, "tls"))
	if err != nil {
		return fail(err)
	}
	if authority == nil {
		return fail(errors.New("the directory does not contain the authority's key: use the data directory of a voter"))
	}
	if credential, err = authority.NewCredential("key-holder", identity.RoleAdmin); err != nil {
		return fail(err)
	}
	return credential, self.Address, nil
}

// MaxStatements returns the maximum number of statements of a request, so that other protocols can apply it before they decode one.
func (n *Node) MaxStatements() int { return n.config.MaxStatements }

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error = fault.Error
