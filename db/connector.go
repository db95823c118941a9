package db

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/transport/identity"
)

// localClient is the name of sessions in the node's own process in lists of sessions.
const localClient = "embedded"

// Connector returns a Connector for [database/sql.OpenDB] whose sessions are connected to this node without a network.
// Its sessions use the default database, have the role admin and support all levels; writes are sent to the leader, whichever node that is. Each
// call returns a new Connector. The caller closes it, directly or with [database/sql.DB.Close]. It works until the node
// is closed.
//
// After Open, statements wait within their contexts until the node has caught up with its cluster, so they see all
// writes that were acknowledged before. Reads at [driver.LevelLocal] never wait, and need no quorum.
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
	config.AwaitStart = n.loggedStart()
	return driver.NewLocalConnector(n.Address(), config, func() (driver.Stream, error) {
		who := identity.Principal{Name: localClient, Role: identity.RoleAdmin}
		return n.sessions.OpenLocal(session.Local{Principal: who, Remote: n.Address()})
	})
}

// silentWait is how long statements wait for the start of the node before it logs the reason.
const silentWait = 2 * time.Second

// loggedStart returns AwaitStart with one warning, because a program without deadlines would only seem to hang.
func (n *Node) loggedStart() func(context.Context) error {
	warn := sync.OnceFunc(func() {
		n.log.Warn("reads and writes wait until this node has caught up with its cluster: start a majority of the "+
			"voters, give statements a deadline, or read at level local", "node", n.self.Node)
	})
	return func(ctx context.Context) error {
		defer time.AfterFunc(silentWait, warn).Stop()
		return n.AwaitStart(ctx)
	}
}

// ClientConnector returns a Connector for a client that is connected to this process by another protocol, such as HTTP.
// Its sessions have the rights of the user of config.Token, and none without a token. The limits of this node for users
// and for failed logins apply to them. remote is the address of the client. ConnectorWith describes the rest.
func (n *Node) ClientConnector(remote net.Addr, config driver.Config) (*driver.Connector, error) {
	return driver.NewLocalConnector(n.Address(), config, func() (driver.Stream, error) {
		guest := n.endpoint.Guest(remote)
		return n.sessions.OpenLocal(session.Local{Limits: guest, Remote: remote.String(), Reserve: guest.HoldFrame, Leave: guest.Leave})
	})
}
