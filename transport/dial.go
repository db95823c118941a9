package transport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/names"
)

const (
	// dialJitter is the maximum random delay of connection attempts after a connection was lost.
	dialJitter = 50 * time.Millisecond
	// dialBackoff is the pause after the first failed attempt. It doubles up to dialBackoffMax. The maximum is small,
	// so that nodes connect soon after the end of a partition. A restarted node dials the others itself.
	dialBackoff    = 25 * time.Millisecond
	dialBackoffMax = 200 * time.Millisecond
	// refusedPause is the pause after a failure that only an operator can correct.
	refusedPause = time.Second
	// dialTimeout bounds the first attempt. QUIC repeats its first packet at increasing intervals, so a new attempt
	// connects earlier after a failure of the network. Each of dialAttempts attempts has twice the time of the previous
	// one, for distant nodes, then the next attempt has dialTimeout again.
	dialTimeout  = 400 * time.Millisecond
	dialAttempts = 4
	// lookupWait is the time that an attempt has in addition, for the lookup of a name and for its further addresses. A lookup
	// that takes longer continues, and a later attempt uses its answer.
	lookupWait = 2 * time.Second
	// seekTimeout bounds an attempt to connect with an unknown node.
	seekTimeout = 3 * time.Second
)

// dialLoop keeps a connection with a member until ctx ends.
func (e *Endpoint) dialLoop(ctx context.Context, p *peer) {
	random := rand.New(rand.NewPCG(e.config.Seed, uint64(p.id)))
	pause := e.dialDelay(p, random)
	for attempt := 0; ; attempt++ {
		if l := e.linkTo(p.id); l != nil {
			e.rememberOrigin(p, l)
			select {
			case <-l.done:
				attempt, pause = 0, e.dialDelay(p, random)
				p.clearLinked()
			case <-ctx.Done():
				return
			}
		}
		if !p.pause(ctx, pause) {
			return
		}
		if e.linkTo(p.id) != nil {
			continue
		}
		up, err := e.dialPeer(ctx, p, attempt)
		switch {
		case up:
			attempt, pause = 0, e.dialDelay(p, random)
			p.clearLinked()
		case errors.As(err, new(*mismatch)), errors.Is(err, ErrRefused) && !errors.Is(err, errContested),
			errors.Is(err, identity.ErrUntrusted):
			pause = refusedPause + below(random, dialJitter)
		default:
			pause = min(dialBackoff<<min(attempt, 10), dialBackoffMax-dialJitter) + below(random, dialJitter)
		}
	}
}

// clearLinked clears the notification about a connection that has ended.
func (p *peer) clearLinked() {
	select {
	case <-p.linked:
	default:
	}
}

// dialDelay returns the delay of the first attempt. If both nodes dial, the connection of the node with the lower id
// remains, so this node dials first. This avoids most duplicate connections.
func (e *Endpoint) dialDelay(p *peer, random *rand.Rand) time.Duration {
	const first = dialJitter / 5
	if e.self < p.id {
		return below(random, first)
	}
	return first + below(random, dialJitter-first)
}

// below returns a random duration that is less than limit.
func below(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
}

// pause waits for d or until the peer is connected. It returns false if ctx has ended.
func (p *peer) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-p.linked:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// dialPeer connects with a member and serves the connection until it ends.
func (e *Endpoint) dialPeer(ctx context.Context, p *peer, attempt int) (up bool, err error) {
	conn, remote, err := e.attempt(ctx, p, attempt)
	if err == nil {
		defer e.release(conn)
		up, err = e.serveLink(conn, p.id, true)
	}
	if !up && ctx.Err() == nil {
		e.logPeerFailure(p.id, remote, err)
	}
	return up, err
}

// attempt tries once to connect with a member. It returns errDuplicate if the peer has connected first.
func (e *Endpoint) attempt(ctx context.Context, p *peer, attempt int) (conn *quic.Conn, remote net.Addr, err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	e.mu.Lock()
	address := p.address
	timeout := max(dialTimeout<<(attempt%dialAttempts), 4*p.rtt)
	p.abort = abort
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, lookupWait+timeout)
	defer cancel()
	explained := e.system && timeout >= tcpCheckDelay+tcpCheckTime
	conn, err = names.Dial(ctx, e.names, address, func(ctx context.Context, to netip.AddrPort) (conn *quic.Conn, err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if !explained {
			return e.dialMember(ctx, p, to)
		}
		err = explainSilence(ctx, to.String(), func() error {
			conn, err = e.dialMember(ctx, p, to)
			return err
		})
		return conn, err
	}, e.discard)
	remote = name(address)
	if err == nil {
		remote = conn.RemoteAddr()
		e.admission.know(p.id, remote.String())
		e.noteReached()
		e.logWrongAnswer(p.id, address, remote)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p.abort = nil
	if p.link == nil {
		p.unresolved, _ = errors.AsType[*names.LookupError](err)
		if explained {
			p.blocked, _ = errors.AsType[*blockedError](err)
		}
	}
	return conn, remote, err
}

// dialMember connects with p at one address and verifies the id of the node.
func (e *Endpoint) dialMember(ctx context.Context, p *peer, to netip.AddrPort) (*quic.Conn, error) {
	remote := net.UDPAddrFromAddrPort(to)
	e.admission.know(p.id, remote.String())
	conn, id, err := e.dial(ctx, remote)
	if err != nil {
		return nil, err
	}
	if id != p.id {
		e.peekEpoch(ctx, conn, id)
		err = &mismatch{fmt.Sprintf("node %d answers at the address of node %d", id, p.id)}
		e.release(conn)
		shut(conn, codeMismatch, err.Error())
		return nil, err
	}
	return conn, nil
}

// discard closes a connection that is not needed, in a way that the peer does not log.
func (e *Endpoint) discard(conn *quic.Conn) {
	e.release(conn)
	shut(conn, codeDuplicate, "the two nodes are connected at another address")
}

// dial connects with any node of the cluster and holds the connection.
func (e *Endpoint) dial(ctx context.Context, remote net.Addr) (*quic.Conn, raft.ID, error) {
	shown := e.shown.Load()
	conn, err := e.transport.Dial(ctx, remote, shown.identity.PeerTLS(), e.config.Limits.peerConfig())
	if err != nil {
		return nil, 0, dialError(ctx, err)
	}
	if !e.hold(conn) {
		return nil, 0, ErrClosed
	}
	id, err := identity.NodeOf(conn.ConnectionState().TLS)
	if err == nil && e.closeOutdated(conn, shown) {
		err = identity.ErrUntrusted
	}
	if err != nil {
		e.release(conn)
		shut(conn, codeMismatch, err.Error())
		return nil, 0, err
	}
	return conn, id, nil
}

// name is an unresolved address for log messages.
type name string

func (name) Network() string  { return "udp" }
func (n name) String() string { return string(n) }

// dialError returns the reason of a failed connection attempt.
func dialError(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return ErrUnreachable
		}
		return context.Cause(ctx)
	}
	if err = explain(err); errors.Is(err, ErrLost) {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return err
}

// Seek connects with any node of the cluster that listens at address (host:port) and returns its id. The connection is
// in use when both sides have accepted it. A node uses Seek if it knows the members but not their addresses. If it is
// already connected with the node, the existing connection remains.
func (e *Endpoint) Seek(ctx context.Context, address string) (raft.ID, error) {
	ctx, cancel := context.WithTimeout(ctx, seekTimeout)
	defer cancel()
	id, err := e.seek(ctx, address)
	if err != nil {
		return 0, fmt.Errorf("connecting with a member at %s: %w", address, err)
	}
	return id, nil
}

func (e *Endpoint) seek(ctx context.Context, address string) (raft.ID, error) {
	type found struct {
		conn *quic.Conn
		id   raft.ID
	}
	first, err := names.Dial(ctx, e.names, address, func(ctx context.Context, to netip.AddrPort) (found, error) {
		conn, id, err := e.dial(ctx, net.UDPAddrFromAddrPort(to))
		if err == nil && id == e.self { // the name may have the addresses of all nodes
			err = errors.New("this is the address of the node itself")
			e.release(conn)
			shut(conn, codeClosing, err.Error())
		}
		return found{conn, id}, err
	}, func(f found) { e.discard(f.conn) })
	if err != nil {
		return 0, err
	}
	conn, id := first.conn, first.id
	e.mu.Lock()
	defer e.mu.Unlock()
	switch p := e.peers[id]; {
	case e.closed:
		err = ErrClosed
	case p != nil && p.link != nil:
		delete(e.conns, conn)
		shut(conn, codeDuplicate, "the two nodes are already connected")
		return id, nil
	}
	if err != nil {
		delete(e.conns, conn)
		shut(conn, codeClosing, err.Error())
		return 0, err
	}
	e.group.Go(func() { // e.closed is false, so Close has not yet waited for the group
		defer e.release(conn)
		if up, err := e.serveLink(conn, id, true); !up {
			e.logPeerFailure(id, conn.RemoteAddr(), err)
		}
	})
	return id, nil
}

// Identify returns the node of the cluster that answers at address (host:port), which may be this one. It makes no
// lasting connection. For a host name it uses only the present answer of DNS, because a remembered IP address may be
// that of any node that has claimed the name.
func (e *Endpoint) Identify(ctx context.Context, address string) (raft.ID, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := func(ctx context.Context, to netip.AddrPort) (raft.ID, error) {
		ctx, cancel := context.WithTimeout(ctx, seekTimeout)
		defer cancel()
		conn, id, err := e.dial(ctx, net.UDPAddrFromAddrPort(to))
		if err == nil {
			_, _ = conn.AcceptUniStream(ctx) // before its hello, the node would log an incomplete handshake
			e.discard(conn)
		}
		return id, err
	}
	id, err := names.Dial(ctx, names.NewBook(ctx, e.config.resolver), address, ask, func(raft.ID) {})
	if err != nil {
		return 0, fmt.Errorf("asking who answers at %s: %w", address, err)
	}
	return id, nil
}
