package transport

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Guest applies the limits of an Endpoint for users to a session. Its client may be connected to another server, such as
// the HTTP server.
type Guest struct {
	endpoint *Endpoint
	remote   net.Addr // nil for a session that a peer relays, to which the limits do not apply
	socket   net.Conn // nil unless the client is connected with the Endpoint
	admitted func()   // called after Admit has succeeded; may be nil
	database string   // see Bind
	user     string   // empty until Admit has succeeded
	place    place
	frame    int          // size of the last frame if FrameBytes has not returned it; owned by the receiver
	held     atomic.Int64 // bytes that Free has not released, except overdrawn ones
	// holdsLock is the argument of SetHoldsLock.
	holdsLock atomic.Bool

	mu        sync.Mutex // guards overdrawn
	overdrawn int        // bytes from the overdraft that Free has not released
}

// Guest returns the limits for a new session. remote is the address of its client. The caller calls Leave when the
// session has ended.
func (e *Endpoint) Guest(remote net.Addr) *Guest { return &Guest{endpoint: e, remote: remote} }

// Bind tells before Admit that the user is bound to a database. Errors then name no users of other databases.
func (g *Guest) Bind(database string) { g.database = database }

// Admit sets the user of the session after the client was authenticated. admin reports whether the user is an
// administrator. An error means that the user or the node has too many sessions, and that the session must end.
func (g *Guest) Admit(user string, admin bool) error {
	if g.remote == nil || g.user != "" {
		return nil
	}
	if err := g.endpoint.connections.admit(g.socket, user, admin); err != nil {
		g.endpoint.counters.turnedAway.Add(1)
		return err
	}
	taken, err := g.endpoint.counters.sessions.acquire(sessionUser{user, g.database}, admin)
	if err != nil {
		g.endpoint.counters.turnedAway.Add(1)
		return err
	}
	if g.user, g.place = user, taken; g.admitted != nil {
		g.admitted()
	}
	return nil
}

// Leave releases the place of the session, if it has one.
func (g *Guest) Leave() {
	if g.user != "" {
		g.endpoint.counters.sessions.release(g.place)
	}
}

// LoginFails counts a login with a credential that this node does not know. The caller then asks the leader, unless the
// error wraps ErrFailedLogins: too many logins from the client's network have failed.
func (g *Guest) LoginFails() error {
	if g.remote == nil {
		return nil
	}
	return g.endpoint.logins.fail(g.remote, time.Now())
}

// LoginSucceeds undoes LoginFails, because the leader knew the credential or this node could not check it.
func (g *Guest) LoginSucceeds() {
	if g.remote != nil {
		g.endpoint.logins.forgive(g.remote)
	}
}

// HoldFrame takes memory for a received frame, which FrameBytes then returns.
func (g *Guest) HoldFrame(ctx context.Context, bytes int) error {
	if bytes <= SmallFrame {
		return nil
	}
	err := g.Hold(ctx, bytes)
	if err == nil {
		g.frame = bytes
	}
	return err
}

// FrameBytes returns the memory in bytes that the last frame uses of the user's limit. The receiver calls it after Recv,
// and Free when it no longer needs the frame.
func (g *Guest) FrameBytes() int {
	bytes := g.frame
	g.frame = 0
	return bytes
}

// Hold takes memory from the user's limit (Limits.UserBytes) for an answer, until Free. It waits while other requests of
// the user use too much. The error wraps ErrBuffers or is that of the context.
func (g *Guest) Hold(ctx context.Context, bytes int) error {
	if g.holdsLock.Load() && g.holdAtOnce(bytes) {
		return nil
	}
	err := g.endpoint.buffers.acquireMore(ctx, g.user, int(g.held.Load()), bytes)
	if err == nil {
		g.held.Add(int64(bytes))
	}
	return err
}

// SetHoldsLock tells whether the session has a transaction for which other writers may wait. Hold and HoldFrame then
// use an overdraft instead of waiting for the memory of these writers.
func (g *Guest) SetHoldsLock(holds bool) { g.holdsLock.Store(holds) }

// holdAtOnce takes memory that is free, or else from the overdraft, and reports whether there was enough.
func (g *Guest) holdAtOnce(bytes int) bool {
	b := &g.endpoint.buffers
	if _, refused := b.try(g.user, bytes); refused == nil {
		g.held.Add(int64(bytes))
		return true
	}
	if !b.overdraft.Take(bytes, b.used()+g.endpoint.texts.used()-int(g.held.Load())) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.overdrawn += bytes
	return true
}

// Free releases memory that Hold or HoldFrame has taken.
func (g *Guest) Free(bytes int) {
	if bytes <= 0 {
		return
	}
	g.mu.Lock()
	repaid := min(bytes, g.overdrawn)
	g.overdrawn -= repaid
	g.mu.Unlock()
	g.endpoint.buffers.overdraft.Free(repaid)
	if bytes -= repaid; bytes > 0 {
		g.held.Add(-int64(bytes))
		g.endpoint.buffers.release(g.user, bytes)
	}
}

// HoldText takes memory for the encoded requests and answers of a Guest's protocol until FreeText, such as the JSON of HTTP.
// Limits.UserBytes applies to them separately from frames. Otherwise requests whose text is in memory would wait for each
// other with their frames. The error wraps ErrBuffers or is that of the context.
func (e *Endpoint) HoldText(ctx context.Context, user string, bytes int) error {
	return e.texts.acquire(ctx, user, bytes)
}

// FreeText releases memory that HoldText has taken.
func (e *Endpoint) FreeText(user string, bytes int) { e.texts.release(user, bytes) }
