package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func endOf(c *Conn) sqlconn.End { return sqlconn.End{Conn: c.sqlConn} }

func onChannel(c *Conn) bool { return endOf(c).Line() != endOf(c).Socket() }

// The first sessions have their own connection, and the others share as few as possible, also if all begin at the same time.
func TestDialerShares(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo), func(c *Config) { c.Limits.Arrivals = 1000 })
	c := r.client(n).sharing(2)
	sessions := make([]*Conn, 2+256+1)
	var group sync.WaitGroup
	for i := range sessions {
		group.Go(func() {
			sessions[i] = c.open(t)
			echoes(t, sessions[i], uint64(i))
		})
	}
	group.Wait()
	sockets := make(map[net.Conn]bool)
	for _, s := range sessions {
		sockets[endOf(s).Socket()] = true
		s.Close()
	}
	if len(sockets) != 4 {
		t.Errorf("%d sessions have %d connections, want 4", len(sessions), len(sockets))
	}
	await(t, "the connections to end", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return len(n.clients) == 0
	})
	for range 2 {
		await(t, "a session with its own connection", func() bool { return !onChannel(c.open(t)) })
	}
	if !onChannel(c.open(t)) {
		t.Error("the third of the next sessions has its own connection")
	}
}

// A session that asks for its own connection gets one beyond the limit.
func TestDialerUnshared(t *testing.T) {
	r := newRealm(t)
	conn, err := r.client(r.start(1, serving(echo))).sharing(0).dial(sqlconn.Unshared(timeout(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if echoes(t, conn, 1); onChannel(conn) {
		t.Error("the session shares a connection")
	}
}

// A node of an earlier version does not share connections.
func TestDialerWithOldNode(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo))
	old := *n.shown.Load()
	old.sessions = old.identity.ServerTLS(identity.ProtocolSQL)
	n.shown.Store(&old)
	c := r.client(n).sharing(0)
	for id := range uint64(2) {
		echoes(t, c.open(t), id)
	}
}

// Channels count as arrivals until their session is admitted. They replace each other like connections, and the other sessions
// of their connection continue.
func TestChannelsAreArrivals(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, func(c *Config) {
		c.Limits.Arrivals, c.Limits.FirstFrame = 1, time.Hour
		c.OnSession = func(ctx context.Context, s *Session) {
			if s.Recv(new(sqlpb.ClientFrame)) == nil && s.Admit("ann", false) == nil {
				say(t, s, pong(0))
				echo(ctx, s)
			}
		}
	})
	c := r.client(n).sharing(0)
	first := c.open(t)
	echoes(t, first, 0)
	silent := c.open(t)
	echoes(t, c.open(t), 0)
	await(t, "the silent session to end", func() bool { return silent.Err() != nil })
	if !onChannel(silent) || n.arrivals.count() != 0 {
		t.Errorf("the silent session is on a channel: %t, and %d arrivals remain", onChannel(silent), n.arrivals.count())
	}
	echoes(t, first, 1)
}

// A shared connection gets no new sessions if a handshake would refuse its certificate, for example after it has expired.
func TestChannelsAreVerified(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo))
	c := r.client(n).sharing(0)
	first := c.open(t)
	echoes(t, first, 1)
	strict := *n.shown.Load()
	strict.sessions = strict.sessions.Clone()
	strict.sessions.VerifyConnection = newRealm(t).identity(1).ServerTLS().VerifyConnection
	n.shown.Store(&strict)
	refused := c.open(t)
	if err := refused.Recv(new(sqlpb.ServerFrame)); onChannel(refused) || !errors.Is(err, ErrRefused) {
		t.Errorf("the next session has the error %v", err)
	}
	echoes(t, first, 2)
}

// mutedSocket drops what is written while muted is set.
type mutedSocket struct {
	net.Conn
	muted *atomic.Bool
}

func (s mutedSocket) Write(p []byte) (int, error) {
	if s.muted.Load() {
		return len(p), nil
	}
	return s.Conn.Write(p)
}

// A client waits for a node that answers the pings of a shared connection. If the node is silent, all sessions end, although
// others keep sending. The next session gets a new connection.
func TestSharedNodeIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		const idle = 200 * time.Millisecond
		c := r.client(r.start(1, serving(echo)))
		var muted atomic.Bool
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			socket, err := c.node.options.Dial(ctx, address)
			return mutedSocket{socket, &muted}, err
		}
		c.dialer = NewDialer(c.credential, SessionOptions{Idle: idle, Dial: dial}, 0)
		waiting, sending := c.open(t), c.open(t)
		echoes(t, waiting, 1)
		ended := make(chan error, 1)
		go func() { ended <- waiting.Recv(new(sqlpb.ServerFrame)) }()
		select {
		case err := <-ended:
			t.Fatalf("the client has given up a node that answers: %v", err)
		case <-time.After(5 * idle):
		}
		muted.Store(true)
		await(t, "the sessions to end", func() bool {
			return errors.Join(sending.Send(ping(2)), sending.Flush()) != nil
		})
		if err := awaitValue(t, "the error", ended); !errors.Is(err, sqlconn.ErrSilent) {
			t.Errorf("the waiting session has the error %v", err)
		}
		muted.Store(false)
		echoes(t, c.open(t), 3)
	})
}

// If the node does not accept a channel in time, Dial fails as for a connection, and the other sessions continue.
func TestDialerTimeout(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo))
	c := r.client(n).sharing(0)
	first := c.open(t)
	echoes(t, first, 1)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	n.arrivals.mu.Lock()
	_, err := c.dial(short)
	n.arrivals.mu.Unlock()
	if !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
	echoes(t, first, 2)
	await(t, "the abandoned session to end", func() bool { return n.Counters().Sessions == 1 })
}
