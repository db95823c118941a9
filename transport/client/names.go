package client

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/rsqld/rsqld/transport/internal/names"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

// WithTimeout is like context.WithTimeout for attempts to connect. It does not count the lookup of a host name, which has its own
// limit.
func WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return names.WithTimeout(ctx, d)
}

// IsLookup reports whether an attempt to connect got no answer from DNS.
func IsLookup(err error) bool { return names.IsLookup(err) }

// Worked returns the IP addresses at which the Dialers of this process have reached host:port, the most recent one first.
func Worked(address string) []netip.Addr { return sqlconn.Hosts.Worked(address) }

// Remember adds a result of Worked from an earlier process.
func Remember(address string, ip netip.Addr) { sqlconn.Hosts.Remember(address, ip) }

// TCP returns a function that connects to host:port. It tries all addresses of a name, and remembers them for the time in which DNS
// fails.
func TCP() func(ctx context.Context, address string) (net.Conn, error) {
	return dialerOf(nil, func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", to.String())
	})
}

// dialerOf is TCP with a resolver, which may be nil, and a function that connects to one address.
func dialerOf(resolver names.Resolver, dial func(context.Context, netip.AddrPort) (net.Conn, error),
) func(ctx context.Context, address string) (net.Conn, error) {
	book := names.NewBook(context.Background(), resolver)
	return func(ctx context.Context, address string) (net.Conn, error) {
		return names.Dial(ctx, book, address, dial, func(unused net.Conn) { unused.Close() })
	}
}
