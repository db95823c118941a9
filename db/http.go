package db

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/raft"
)

// HTTPListener returns a listener for the connections of HTTP clients to the node's address, where the node itself serves
// the sessions of its protocol. The previous listener does not accept connections anymore.
//
// Without Config.Listen, it accepts connections without TLS only on loopback and on the address that reaches the peers.
func (n *Node) HTTPListener() net.Listener {
	if !n.listensOnAll {
		return n.endpoint.Others()
	}
	return address.LimitPlaintext(n.endpoint.Others(), func() netip.Addr { return n.place.Load().IP })
}

// SetHTTPAddress sets the URL at which other members reach the HTTP server of this node, without a path.
func (n *Node) SetHTTPAddress(url string) { n.report.SetHTTPAddress(url) }

// HTTPAddress asks another member for its HTTPAddress.
func (n *Node) HTTPAddress(ctx context.Context, id raft.ID) (string, error) {
	address, failed := cluster.QueryOne[cluster.HTTPAddress](ctx, n.cluster, id, "http")
	if failed != nil {
		return "", fmt.Errorf("asking node %d for its HTTP address: %w", id, publicError(failed))
	}
	if address.URL != "" {
		return address.URL, nil
	}
	return "", fmt.Errorf("node %d serves no HTTP for other machines", id)
}

// HoldMemory takes memory for requests and answers of another protocol until FreeMemory. If a user or the whole node exceeds
// its limit, it waits, and finally returns an error. client identifies the user.
func (n *Node) HoldMemory(ctx context.Context, client string, bytes int) error {
	return n.endpoint.HoldText(ctx, client, bytes)
}

// FreeMemory releases memory that HoldMemory has taken.
func (n *Node) FreeMemory(client string, bytes int) { n.endpoint.FreeText(client, bytes) }

// MaxStatements returns the maximum number of statements of a request, so that other protocols can apply it before they decode one.
func (n *Node) MaxStatements() int { return n.config.MaxStatements }

// AppliedIndex returns the index of the last entry that this node has applied, so that other protocols need not wait for
// an index to learn that it is a later one.
func (n *Node) AppliedIndex() uint64 { return uint64(n.databases.Applied()) }

// HasDatabase reports whether the database with a name has an id at this node, so that other protocols can discard the idle sessions
// of a dropped one.
func (n *Node) HasDatabase(name string, id uint64) bool {
	d, exists := n.databases.Lookup(name)
	return exists && uint64(d.ID) == id
}

// HasDatabaseNamed reports whether this node has a database with a name.
func (n *Node) HasDatabaseNamed(name string) bool {
	_, exists := n.databases.Lookup(name)
	return exists
}

// RefreshDatabases gives this node a moment to apply the drops and creations of databases that the leader has acknowledged.
func (n *Node) RefreshDatabases(ctx context.Context) { n.sessions.Refresh(ctx) }
