package sqlconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
)

// DialTimeout limits the duration of DialSQL if its context has no deadline.
const DialTimeout = 5 * time.Second

// SessionOptions are the options of a client's connection. The zero value selects the defaults.
type SessionOptions struct {
	// Idle is the time without an answer after which the connection is lost. The default is ClientIdle.
	Idle time.Duration
	// Dial connects to an address. The default uses TCP, or a Unix socket for unix://PATH.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Resumed stores the TLS sessions of earlier connections, which make the next ones cheaper. It may be nil.
	Resumed tls.ClientSessionCache
}

// DialSQL connects a client with the node at address for one session. The error wraps ErrUnreachable if no node answers.
// If the node refuses the credential, the first Recv fails with ErrRefused.
func DialSQL(ctx context.Context, address string, credential *identity.Credential, options SessionOptions) (*Conn, error) {
	return dialWithin(ctx, address, func(ctx context.Context) (*Conn, error) {
		return dialSQL(ctx, address, credential, options, identity.ProtocolSQL)
	})
}

// dialWithin calls dial with a context that has a deadline.
func dialWithin(ctx context.Context, address string, dial func(context.Context) (*Conn, error)) (*Conn, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DialTimeout)
		defer cancel()
	}
	c, err := dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("connecting with %s: %w", address, err)
	}
	return c, nil
}

// dialSQL opens a connection with one of the protocols.
func dialSQL(ctx context.Context, address string, credential *identity.Credential, options SessionOptions, protocols ...string) (*Conn, error) {
	dial := options.Dial
	if dial == nil {
		dial = dialStream
	}
	socket, err := dial(ctx, address)
	if err != nil {
		return nil, explainDial(ctx, address, err)
	}
	config := credential.ClientTLS()
	config.NextProtos, config.ClientSessionCache, config.DynamicRecordSizingDisabled = protocols, options.Resumed, true
	w := &watch{idle: cmp.Or(options.Idle, ClientIdle)}
	secured := tls.Client(watchedSocket{socket, w}, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(explainDial(ctx, address, err), socket.Close())
	}
	c := newConn(context.Background(), secured, socket)
	w.start(c)
	return c, nil
}

// clientKeepAlive makes the kernel notice within a few seconds that the machine of a node is dead, while the connection
// is idle. watch is for the rest of the time.
var clientKeepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}

// dialStream connects over TCP, or to a Unix socket.
func dialStream(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: clientKeepAlive}
	if path, local := strings.CutPrefix(address, "unix://"); local {
		return dialer.DialContext(ctx, "unix", path)
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, fmt.Errorf("address %q is not host:port: %w", address, err)
	}
	return dialer.DialContext(ctx, "tcp", address)
}
