package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/descriptors"
)

const (
	// maxConnections is the maximum number of connections, and maxRemoteConnections that from one address.
	// A low limit for open files lowers both.
	maxConnections       = 4096
	maxRemoteConnections = 1024
	// tlsHandshake is the first byte of a TLS connection (RFC 8446 §5.1). No request without TLS begins with it.
	tlsHandshake = 0x16
	// acceptPause is the delay after the system could not accept a connection, for example because too many files are open.
	acceptPause = time.Second
)

// listener accepts connections with and without TLS on one socket, and distinguishes them by their first byte. A goroutine
// for each connection waits for this byte and for the TLS handshake, so that a slow client does not delay others.
type listener struct {
	socket net.Listener
	config *tls.Config
	log    *slog.Logger
	ctx    context.Context // ends with the listener
	cancel context.CancelFunc
	group  sync.WaitGroup

	http1, http2 *queue
	refused      lastRefusal

	most, mostRemote int // connections
	longHeaders      headerPlaces

	mu   sync.Mutex // guards the fields below
	open int
	by   map[netip.Addr]int // open connections by remote address
}

// listen accepts connections on a socket, which the listener closes.
func listen(socket net.Listener, config *tls.Config, log *slog.Logger) *listener {
	l := &listener{socket: socket, config: config, log: log, by: make(map[netip.Addr]int)}
	l.http1, l.http2 = newQueue(socket.Addr()), newQueue(socket.Addr())
	l.most = min(maxConnections, descriptors.Divide(descriptors.Limit()).HTTP)
	l.mostRemote = min(maxRemoteConnections, l.most*3/4)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.group.Go(l.acceptAll)
	return l
}

func (l *listener) acceptAll() {
	for {
		conn, err := l.socket.Accept()
		if err == nil {
			l.begin(conn)
			continue
		}
		if l.ctx.Err() != nil {
			return
		}
		l.log.Warn("a connection of an HTTP client could not be accepted", "err", err)
		select {
		case <-time.After(acceptPause):
		case <-l.ctx.Done():
		}
	}
}

// begin closes a connection above the limits before the next one is accepted, so that a burst takes no descriptors.
func (l *listener) begin(raw net.Conn) {
	conn := &connection{Conn: raw, header: headerMeter{places: &l.longHeaders}}
	if err := l.admit(conn); err != nil {
		l.refused.note(err)
		l.refuse(raw, err)
		return
	}
	l.group.Go(func() { l.prepare(conn) })
}

// prepare passes a new connection to the queue of its protocol.
func (l *listener) prepare(conn *connection) {
	defer context.AfterFunc(l.ctx, func() { conn.Close() })()
	secured, err := conn.secure(l.ctx, l.config)
	if err != nil {
		l.refuse(conn, err)
		return
	}
	to := l.http1
	if encrypted, is := secured.(*tls.Conn); is && encrypted.ConnectionState().NegotiatedProtocol == "h2" {
		to, secured = l.http2, &http2Conn{
			Conn: encrypted, state: encrypted.ConnectionState(), places: &l.longHeaders, from: conn.header.from,
		}
	}
	select {
	case to.ready <- secured:
	case <-l.ctx.Done():
		conn.Close()
	}
}

func (l *listener) refuse(conn net.Conn, err error) {
	conn.Close()
	if !errors.Is(err, io.EOF) && l.ctx.Err() == nil {
		l.log.Debug("a connection of an HTTP client was refused", "remote", conn.RemoteAddr(), "err", err)
	}
}

// admit counts a connection until it is closed, or returns an error if there are too many.
func (l *listener) admit(conn *connection) error {
	remote, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return err
	}
	from := remote.Addr()
	conn.header.from = from
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open >= l.most || l.by[from] >= l.mostRemote {
		return fmt.Errorf("%d HTTP connections are open, %d of them from %v; the limits are %d and %d",
			l.open, l.by[from], from, l.most, l.mostRemote)
	}
	free, err := descriptors.Take(descriptors.HTTP)
	if err != nil {
		return err
	}
	l.open++
	l.by[from]++
	conn.release = sync.OnceFunc(func() {
		free()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open--
		if l.by[from]--; l.by[from] == 0 {
			delete(l.by, from)
		}
	})
	return nil
}

// close closes the socket. Connections that have left their queue stay open.
func (l *listener) close() error {
	l.cancel()
	err := l.socket.Close()
	l.group.Wait()
	if errors.Is(err, net.ErrClosed) { // an earlier call has closed it
		return nil
	}
	return err
}

// queue is the [net.Listener] for the connections of one protocol.
type queue struct {
	address net.Addr
	ready   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func newQueue(address net.Addr) *queue {
	return &queue{address: address, ready: make(chan net.Conn), closed: make(chan struct{})}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.ready:
		return conn, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

func (q *queue) Addr() net.Addr { return q.address }

func (q *queue) Close() error {
	q.closing.Do(func() { close(q.closed) })
	return nil
}

// connection is a connection of a client whose first byte may have been read already.
type connection struct {
	countedConn
	first  []byte
	header headerMeter
}

// secure returns the connection if it does not use TLS, or a TLS connection after the handshake.
func (c *connection) secure(ctx context.Context, config *tls.Config) (net.Conn, error) {
	if err := c.SetDeadline(time.Now().Add(headerTime)); err != nil {
		return nil, err
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return nil, err
	}
	c.first = first
	if first[0] != tlsHandshake {
		return c, c.SetDeadline(time.Time{})
	}
	secured := tls.Server(c, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return secured, c.SetDeadline(time.Time{})
}

// Read implements [net.Conn].
func (c *connection) Read(p []byte) (int, error) {
	if len(c.first) > 0 && len(p) > 0 {
		n := copy(p, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p)
	if err := c.header.count(n); err != nil {
		return 0, errors.Join(err, c.Close())
	}
	return n, err
}

// countedConn is a connection that counts towards a limit until it is closed.
type countedConn struct {
	net.Conn
	release func() // it may be called several times
}

// Close implements [net.Conn].
func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
