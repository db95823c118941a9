package db

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// localClient is the name of sessions in the node's own process in lists of sessions.
const localClient = "embedded"

// Connector returns a Connector for [database/sql.OpenDB] whose sessions are connected to this node without a network.
// Its sessions have the role admin and support all levels; writes are sent to the leader, whichever node that is. Each
// call returns a new Connector. The caller closes it, directly or with [database/sql.DB.Close]. It works until the node
// is closed.
func (n *Node) Connector() *driver.Connector {
	c, err := n.ConnectorWith(driver.Config{})
	if err != nil {
		panic(err) // an empty configuration is always valid
	}
	return c
}

// ConnectorWith is Connector with a configuration. It ignores the fields Addresses, Credential, Cred, Target and
// Spread. With a Token, the sessions have the rights of its user. Errors wrap [driver.ErrConfig].
func (n *Node) ConnectorWith(config driver.Config) (*driver.Connector, error) {
	return driver.NewLocalConnector(n.address, config, func() (driver.Stream, error) {
		who := identity.Principal{Name: localClient, Role: identity.RoleAdmin}
		return n.sessions.OpenLocal(session.Local{Principal: who, Remote: n.address})
	})
}

// ClientConnector returns a Connector for a client that is connected to this process by another protocol, such as HTTP.
// Its sessions have the rights of the user of config.Token, and none without a token. The limits of this node for users
// and for failed logins apply to them. remote is the address of the client. ConnectorWith describes the rest.
func (n *Node) ClientConnector(remote net.Addr, config driver.Config) (*driver.Connector, error) {
	return driver.NewLocalConnector(n.address, config, func() (driver.Stream, error) {
		guest := n.endpoint.Guest(remote)
		return n.sessions.OpenLocal(session.Local{Limits: guest, Remote: remote.String(), Reserve: guest.HoldFrame, Leave: guest.Leave})
	})
}

// HoldMemory takes memory for requests and answers of another protocol until FreeMemory. If a user or the whole node exceeds
// its limit, it waits, and finally returns an error. client identifies the user.
func (n *Node) HoldMemory(ctx context.Context, client string, bytes int) error {
	return n.endpoint.HoldText(ctx, client, bytes)
}

// FreeMemory releases memory that HoldMemory has taken.
func (n *Node) FreeMemory(client string, bytes int) { n.endpoint.FreeText(client, bytes) }

// HTTPListener returns a listener for the connections of HTTP clients to the node's address, where the node itself serves
// the sessions of its protocol. The previous listener does not accept connections anymore.
func (n *Node) HTTPListener() net.Listener { return n.endpoint.Others() }

// SetHTTPAddress sets the URL at which other members reach the HTTP server of this node, without a path.
func (n *Node) SetHTTPAddress(url string) { n.report.SetHTTPAddress(url) }

// HTTPAddress asks another member for its HTTPAddress.
func (n *Node) HTTPAddress(ctx context.Context, id raft.ID) (string, error) {
	rows, failed := n.cluster.Ask(ctx, id, "http")
	if failed != nil {
		return "", fmt.Errorf("asking node %d for its HTTP address: %w", id, failed)
	}
	if url, _ := cluster.OnlyValue[string](rows); url != "" {
		return url, nil
	}
	return "", fmt.Errorf("node %d serves no HTTP for other machines", id)
}

// MemberTLS returns the configuration for HTTPS connections to another member, which must present its certificate.
func (n *Node) MemberTLS(id raft.ID) *tls.Config { return n.keyring.Identity().HTTPTLS(id) }
