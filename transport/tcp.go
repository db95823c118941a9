package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

const (
	// tlsHandshake is the first byte of a TLS connection (RFC 8446 §5.1). No request of HTTP begins with it.
	tlsHandshake = 0x16
	// acceptPause is the pause after the system could not accept a connection, for example because too many files are
	// open.
	acceptPause = time.Second
	// arrivalTime is the minimum time that a new connection has to authenticate, even if others wait for its place.
	arrivalTime = 500 * time.Millisecond
	// arrivalPause is the time between two attempts to get a place for a new connection.
	arrivalPause = 5 * time.Millisecond
)

// acceptSockets serves the connections of a listener until the Endpoint closes. Their number is limited until they have
// authenticated. Further ones wait in the queue of the kernel.
func (e *Endpoint) acceptSockets(l net.Listener) {
	for {
		socket, err := l.Accept()
		switch {
		case err == nil:
			for !e.arrivals.add(socket, func() { socket.Close() }) && e.ctx.Err() == nil {
				<-time.After(arrivalPause)
			}
			e.group.Go(func() { e.serveSocket(socket) })
		case e.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default:
			e.log.Warn("a connection could not be accepted", "err", err)
			select {
			case <-time.After(acceptPause):
			case <-e.ctx.Done():
			}
		}
	}
}

// serveSocket serves a TCP connection or one of the Unix socket: a session, or a connection for Others.
func (e *Endpoint) serveSocket(socket net.Conn) {
	defer e.protectSocket(socket)
	defer e.arrivals.remove(socket)
	unhook := context.AfterFunc(e.ctx, func() { socket.Close() })
	shown := e.shown.Load()
	secured, other, err := e.secure(socket)
	switch {
	case !unhook():
	case err != nil:
		if !errors.Is(err, io.EOF) {
			e.refuse(socket.RemoteAddr(), fmt.Errorf("the handshake was not completed: %w", sqlconn.Explain(err)))
		}
	case other != nil:
		e.arrivals.remove(socket)
		e.others.Load().pass(e.ctx, other)
		return
	default:
		e.connections.add(socket)
		defer e.connections.remove(socket)
		e.serveClient(sqlconn.Accept(e.ctx, secured, socket), shown)
	}
	socket.Close()
}

// secure executes the TLS handshake of a session. If the client uses another protocol, it returns a connection that
// begins with the client's first byte.
func (e *Endpoint) secure(socket net.Conn) (secured *tls.Conn, other net.Conn, err error) {
	if err := socket.SetDeadline(time.Now().Add(2 * e.config.Limits.Handshake)); err != nil {
		return nil, nil, err
	}
	o := &opening{Gatherer: sqlconn.Gatherer{Conn: socket}}
	var first [1]byte
	if _, err = io.ReadFull(o, first[:]); err != nil {
		return nil, nil, err
	}
	o.rewind()
	if first[0] == tlsHandshake {
		if err := e.admission.await(e.ctx, socket.RemoteAddr()); err != nil {
			return nil, nil, err
		}
		secured = tls.Server(o, e.sessionTLS)
		if err = secured.HandshakeContext(e.ctx); err != nil && !o.isOther {
			if errors.Is(err, identity.ErrUntrusted) {
				linger(socket)
			}
			return nil, nil, err
		}
		o.rewind()
	}
	if err := socket.SetDeadline(time.Time{}); err != nil {
		return nil, nil, err
	}
	if first[0] == tlsHandshake && !o.isOther {
		o.Conn = sqlconn.Raw(socket)
		return secured, nil, nil
	}
	o.muted = false
	return nil, o, nil
}

// linger gives a client time to read why it was refused. In TLS 1.3 it sends its first frame before that, which on a
// closed socket would fail with a broken pipe.
func linger(socket net.Conn) {
	if socket.SetDeadline(time.Now().Add(arrivalTime)) == nil {
		_, _ = io.CopyN(io.Discard, socket, 2*maxHello) // it ends with the connection or the deadline
	}
}

// errOther ends the handshake of a client that does not want a session.
var errOther = errors.New("the client uses another protocol")

// newSessionTLS returns the configuration for TCP connections. Clients can resume the TLS session of an earlier
// connection, which makes a pool of sessions cheaper. Their certificate is verified in any case.
func (e *Endpoint) newSessionTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			o := hello.Conn.(*opening)
			if offered := hello.SupportedProtos; !slices.Contains(offered, identity.ProtocolSQL) && !slices.Contains(offered, identity.ProtocolShared) {
				o.isOther, o.muted = true, true
				return nil, errOther
			}
			o.seen, o.decided = nil, true
			return e.shown.Load().sessions, nil
		},
	}
}

// opening is a connection whose protocol is not known yet. It records what it reads, so that another server can read it
// again, and sends nothing to the clients of another server.
type opening struct {
	sqlconn.Gatherer
	seen    []byte
	unread  []byte // part of seen that is read again
	decided bool   // seen is not needed
	isOther bool
	muted   bool // Write has no effect
}

// rewind makes Read begin with the first byte again.
func (o *opening) rewind() { o.unread = o.seen }

func (o *opening) Read(p []byte) (int, error) {
	if len(o.unread) > 0 {
		n := copy(p, o.unread)
		o.unread = o.unread[n:]
		return n, nil
	}
	n, err := o.Conn.Read(p)
	if !o.decided {
		o.seen = append(o.seen, p[:n]...)
	}
	return n, err
}

func (o *opening) Write(p []byte) (int, error) {
	if o.muted {
		return len(p), nil
	}
	return o.Gatherer.Write(p)
}

// others is the result of Endpoint.Others.
type others struct {
	address net.Addr
	ready   chan net.Conn
	closing sync.Once
	closed  chan struct{}
}

// Others returns a listener for the TCP connections that are not sessions, such as those of HTTP. They are closed while
// there is no listener.
func (e *Endpoint) Others() net.Listener {
	l := &others{address: e.conn.LocalAddr(), ready: make(chan net.Conn), closed: make(chan struct{})}
	for _, sessions := range e.config.Listeners {
		if _, is := sessions.Addr().(*net.TCPAddr); is {
			l.address = sessions.Addr()
		}
	}
	e.others.Store(l)
	return l
}

// pass passes a connection to Accept. l may be nil.
func (l *others) pass(ctx context.Context, conn net.Conn) {
	if l != nil {
		select {
		case l.ready <- conn:
			return
		case <-l.closed:
		case <-ctx.Done():
		}
	}
	conn.Close()
}

// Accept implements [net.Listener].
func (l *others) Accept() (net.Conn, error) {
	select {
	case conn := <-l.ready:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements [net.Listener].
func (l *others) Addr() net.Addr { return l.address }

// Close implements [net.Listener]. Connections that Accept has returned stay open.
func (l *others) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}
