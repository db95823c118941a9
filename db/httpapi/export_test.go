package httpapi

import (
	"context"
	"net/http"
	"net/url"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
)

// Session is the function that the protocols receive.
func (a *API) Session(r *http.Request) (*driver.Conn, func(reuse bool), error) { return a.session(r) }

// RequireUser adds a handler for a path, as that of a protocol.
func (a *API) RequireUser(path string, h http.HandlerFunc) {
	a.mux.Handle(path, a.requireUser(h, bodies{types: []string{"application/json"}, max: MaxBodyBytes}))
}

// Member returns the URL of another member and the transport for requests to it, as the protocols receive them.
func (a *API) Member(ctx context.Context, id uint64) (*url.URL, http.RoundTripper) {
	return a.member(ctx, id)
}

// MemberTransport returns the transport for requests to a member.
func (a *API) MemberTransport(id raft.ID) *http.Transport { return a.members.transport(id) }

// MaxIdleTotal is the maximum of IdleSessions.
const MaxIdleTotal = maxIdleTotal

// IdleSessions returns the number of idle sessions, and that of the clients that have any session.
func (a *API) IdleSessions() (sessions, clients int) {
	a.sessions.mu.Lock()
	defer a.sessions.mu.Unlock()
	return a.sessions.idle.Len(), len(a.sessions.clients)
}

// Simulate replaces the network of a proxy.
func (a *API) Simulate(connector func(driver.Config) *driver.Connector, checks http.RoundTripper) {
	a.sessions.proxy.newConnector = func(c driver.Config) (*driver.Connector, error) { return connector(c), nil }
	a.sessions.proxy.checks = checks
}
