package db

import (
	"context"
	"crypto/tls"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/restore"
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
