package address

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"
)

// LimitPlaintext returns a listener that permits connections without TLS only on loopback and on the IP address that
// permitted returns. A node that listens on all addresses must not offer plain HTTP to further networks.
func LimitPlaintext(l net.Listener, permitted func() netip.Addr) net.Listener {
	return limitedListener{l, permitted}
}

type limitedListener struct {
	net.Listener
	permitted func() netip.Addr
}

func (l limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	local, isTCP := conn.LocalAddr().(*net.TCPAddr)
	if !isTCP || local.IP.IsLoopback() || local.AddrPort().Addr().Unmap() == l.permitted() {
		return conn, nil
	}
	return &tlsOnlyConn{Conn: conn}, nil
}

const (
	// handshakeRecord is the first byte of a TLS connection.
	handshakeRecord = 22
	httpsRequired   = "this address requires HTTPS: use https://, or start the node with --listen and --http-insecure\n"
	// lingerTime is how long a refused request is read. Closing a socket with unread data could discard the answer.
	lingerTime = time.Second
)

// tlsOnlyConn refuses a client that does not begin with a TLS handshake.
type tlsOnlyConn struct {
	net.Conn
	isTLS, isRefused bool
}

func (c *tlsOnlyConn) Read(p []byte) (int, error) {
	if c.isRefused {
		return 0, io.EOF
	}
	n, err := c.Conn.Read(p)
	c.isTLS = c.isTLS || n > 0 && p[0] == handshakeRecord
	if c.isTLS || n == 0 {
		return n, err
	}
	c.isRefused = true
	return 0, errors.Join(io.EOF, c.refuse(), c.Close())
}

func (c *tlsOnlyConn) refuse() error {
	if err := c.SetDeadline(time.Now().Add(lingerTime)); err != nil {
		return err
	}
	const answer = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(c.Conn, answer, len(httpsRequired), httpsRequired); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, c.Conn)
	return err
}
