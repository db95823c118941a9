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
)

const (
	// maxConnections is the maximum number of connections, and maxRemoteConnections that from one address.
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
	ready  chan net.Conn
	ctx    context.Context // ends with the listener
	cancel context.CancelFunc
	group  sync.WaitGroup

	refused lastRefusal

	mu   sync.Mutex // guards the fields below
	open int
	by   map[netip.Addr]int // open connections by remote address
}

// listen accepts connections on a socket, which the listener closes.
func listen(socket net.Listener, config *tls.Config, log *slog.Logger) *listener {
	l := &listener{socket: socket, config: config, log: log, ready: make(chan net.Conn), by: make(map[netip.Addr]int)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.group.Go(l.acceptAll)
	return l
}

func (l *listener) acceptAll() {
	for {
		conn, err := l.socket.Accept()
		if err == nil {
			l.group.Go(func() { l.prepare(conn) })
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

// prepare passes a new connection to Accept when it is known whether it uses TLS.
func (l *listener) prepare(raw net.Conn) {
	conn := &connection{Conn: raw, release: func() {}}
	err := l.admit(conn)
	l.refused.note(err)
	defer context.AfterFunc(l.ctx, func() { conn.Close() })()
	if err == nil {
		var secured net.Conn
		if secured, err = conn.secure(l.ctx, l.config); err == nil {
			select {
			case l.ready <- secured:
				return
			case <-l.ctx.Done():
			}
		}
	}
	conn.Close()
	if err != nil && !errors.Is(err, io.EOF) && l.ctx.Err() == nil {
		l.log.Debug("a connection of an HTTP client was refused", "remote", raw.RemoteAddr(), "err", err)
	}
}

// admit counts a connection until it is closed, or returns an error if there are too many.
func (l *listener) admit(conn *connection) error {
	remote, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return err
	}
	from := remote.Addr()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open >= maxConnections || l.by[from] >= maxRemoteConnections {
		return fmt.Errorf("%d HTTP connections are open, %d of them from %v; the limits are %d and %d", l.open, l.by[from], from, maxConnections, maxRemoteConnections)
	}
	l.open++
	l.by[from]++
	conn.release = sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open--
		if l.by[from]--; l.by[from] == 0 {
			delete(l.by, from)
		}
	})
	return nil
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.ready:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements [net.Listener].
func (l *listener) Addr() net.Addr { return l.socket.Addr() }

// Close implements [net.Listener]. Connections that Accept has returned stay open.
func (l *listener) Close() error {
	l.cancel()
	err := l.socket.Close()
	l.group.Wait()
	if errors.Is(err, net.ErrClosed) { // an earlier call has closed it
		return nil
	}
	return err
}

// connection is a connection of a client whose first byte may have been read already.
type connection struct {
	net.Conn
	release func() // stops counting the connection; it may be called several times
	first   []byte
}

// secure returns the connection if it does not use TLS, or a TLS connection after the handshake.
func (c *connection) secure(ctx context.Context, config *tls.Config) (net.Conn, error) {
	if err := c.SetDeadline(time.Now().Add(HeaderTime)); err != nil {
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
	return c.Conn.Read(p)
}

// Close implements [net.Conn].
func (c *connection) Close() error {
	c.release()
	return c.Conn.Close()
}
