package rqlite

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"

	"github.com/rsqld/rsqld/db/driver"
)

// redirectToLeader sends the client to the leader, unless this node leads, a read needs no leader, or the leader serves no HTTP.
// A request that selects a database stays too: a URL cannot contain the selection, and a proxy may have added its header.
func (c *call) redirectToLeader() (moved bool, err error) {
	if selected, _ := c.Selection(c.request); selected || c.level == driver.LevelLocal {
		return false, nil
	}
	leader, err := c.admin().Leader(c.ctx)
	if err != nil || leader.ID == c.conn.Node() {
		return false, err
	}
	base := c.memberURL(leader.ID, leader.Address)
	if base == "" {
		return false, nil
	}
	c.Header().Set("Location", base+c.request.URL.RequestURI())
	c.WriteHeader(http.StatusMovedPermanently)
	return true, nil
}

// memberURL returns the base URL of another member with an address. It is empty if the member does not tell one. memberURL does
// not use the session, so several calls may run at once.
func (c *call) memberURL(id uint64, address string) string {
	if c.HTTPAddress == nil {
		return c.url(address)
	}
	base, err := c.HTTPAddress(c.ctx, id)
	if err != nil {
		c.Logger.Debug("a member has no HTTP address", "peer", id, "err", err)
		return ""
	}
	return c.withOwnScheme(base)
}

// ownURL returns the base URL of the node of the session, which has an address.
func (c *call) ownURL(address string) string {
	bound, err := netip.ParseAddrPort(c.boundAddress())
	host, port, invalid := net.SplitHostPort(address)
	boundPort := strconv.Itoa(int(bound.Port()))
	switch {
	case c.HTTPAddress == nil, err != nil, invalid != nil, port == boundPort:
		return c.url(address)
	case bound.Addr().IsLoopback(): // the server may listen only there
		return c.url(bound.String())
	}
	return c.url(net.JoinHostPort(host, boundPort))
}

// withOwnScheme returns a base URL with the scheme of the request. It is empty if the URL is not valid.
func (c *call) withOwnScheme(base string) string {
	parsed, err := url.Parse(base)
	if err != nil {
		c.Logger.Warn("a node has a wrong HTTP address", "err", err)
		return ""
	}
	return c.url(parsed.Host + parsed.Path)
}

// url returns the URL of a HOST:PORT. It has the scheme of the request, because one port serves HTTP and HTTPS.
func (c *call) url(host string) string {
	if c.request.TLS != nil {
		return "https://" + host
	}
	return "http://" + host
}

// boundAddress returns the HOST:PORT at which the request has arrived.
func (c *call) boundAddress() string {
	if local, is := c.request.Context().Value(http.LocalAddrContextKey).(net.Addr); is {
		return local.String()
	}
	return c.conn.Address()
}
