package whole

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Connector returns a Connector whose sessions use the Network, without a Tap or a Ledger. By default it connects to all
// nodes as the first administrator. The cluster closes it at its end.
func (c *Cluster) Connector(config driver.Config) *driver.Connector {
	c.Helper()
	if config.Addresses == nil {
		for _, n := range c.nodes {
			config.Addresses = append(config.Addresses, n.Address())
		}
	}
	credential, err := c.credentialOf(config)
	c.must(err)
	dialer := transport.NewDialer(credential, transport.SessionOptions{Dial: c.Network.Dial}, driver.DefaultOwnConnections)
	config.Dial = func(ctx context.Context, address string) (driver.Stream, error) {
		conn, err := dialer.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return &login{conn, credential.Secret()}, nil
	}
	return c.newConnector(config)
}

// login is a stream that presents the secret of a token, which a driver with its own Dial does not know.
type login struct {
	driver.Stream
	secret []byte
}

func (l *login) Send(frame proto.Message) error {
	if hello := frame.(*sqlpb.ClientFrame).GetHello(); hello != nil {
		hello.Token = l.secret
	}
	return l.Stream.Send(frame)
}

// credentialOf returns the credential that a configuration names, or else that of the first administrator.
func (c *Cluster) credentialOf(config driver.Config) (*identity.Credential, error) {
	switch {
	case config.Cred != nil:
		return config.Cred, nil
	case config.Token != "":
		token, err := identity.ParseUserToken(config.Token)
		if err != nil {
			return nil, err
		}
		return token.Credential(), nil
	case config.Credential != "":
		return identity.LoadCredential(config.Credential)
	}
	return c.credential.Load(), nil
}

// newConnector returns a Connector that the cluster closes at its end.
func (c *Cluster) newConnector(config driver.Config) *driver.Connector {
	connector, err := driver.NewConnector(config)
	c.must(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connectors = append(c.connectors, connector)
	return connector
}

// Serve serves HTTP at the address of the node, in place of the previous handler, until the end of the test.
func (n *Node) Serve(handler http.Handler) *httptest.Server {
	server := &httptest.Server{Listener: n.db.HTTPListener(), Config: &http.Server{Handler: handler}}
	server.Start()
	n.cluster.Cleanup(server.Close)
	return server
}

// HTTPTransport returns a transport that uses the Network.
func (c *Cluster) HTTPTransport() *http.Transport {
	t := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return c.Network.Dial(ctx, address)
	}}
	c.Cleanup(t.CloseIdleConnections)
	return t
}

// Query executes SQL in a new session at this node, and returns the rows of all statements.
func (n *Node) Query(level driver.Level, sql string, args ...any) ([][]any, error) {
	return n.request(func(ctx context.Context, conn *driver.Conn) (*driver.Results, error) {
		return conn.Execute(ctx, driver.Request{SQL: sql, Args: args, Level: level})
	})
}

// Exec is Query for SQL that must succeed.
func (n *Node) Exec(sql string, args ...any) {
	n.cluster.Helper()
	_, err := n.Query(driver.LevelSession, sql, args...)
	n.cluster.must(err)
}

// Control executes a control verb in a new session at this node, and returns its rows.
func (n *Node) Control(verb string, args ...string) ([][]any, error) {
	return n.request(func(ctx context.Context, conn *driver.Conn) (*driver.Results, error) {
		return conn.Control(ctx, verb, args...)
	})
}

// request sends one request in a session that knows no other node.
func (n *Node) request(send func(context.Context, *driver.Conn) (*driver.Results, error)) (rows [][]any, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	connector := n.cluster.Connector(driver.Config{Addresses: []string{n.Address()}, NoDiscovery: true})
	defer func() { err = errors.Join(err, connector.Close()) }()
	conn, err := connector.Open(ctx)
	if err != nil {
		return nil, err
	}
	results, err := collect(send(ctx, conn))
	for _, r := range results {
		rows = append(rows, r.rows...)
	}
	return rows, errors.Join(err, conn.Close())
}
