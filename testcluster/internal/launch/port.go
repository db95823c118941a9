package launch

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
)

// Ports are outside the ephemeral ranges (from 32768 on Linux, from 49152 on other systems), so that the system does
// not assign the port of a stopped node to another process.
const (
	firstPort    = 10_000
	ports        = 22_000
	portAttempts = 1000
)

// nextPort counts the ports that were tried, starting with a random one. All networks of a process use it, so none of
// them gets the port of another one's stopped node.
var nextPort atomic.Uint32

func init() { nextPort.Store(rand.Uint32N(ports)) }

// Listen opens both sockets of a node on loopback.
func Listen(port uint16) (*net.UDPConn, net.Listener, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		return nil, nil, err
	}
	clients, err := net.Listen("tcp4", conn.LocalAddr().String())
	if err != nil {
		return nil, nil, errors.Join(err, Release(conn))
	}
	return conn, clients, nil
}

// ListenAnywhere tries ports until one is free. It returns each port once.
func ListenAnywhere() (conn *net.UDPConn, clients net.Listener, err error) {
	for range portAttempts {
		if conn, clients, err = Listen(uint16(firstPort + nextPort.Add(1)%ports)); err == nil {
			break
		}
	}
	return conn, clients, err
}

// FreeAddress returns a loopback address whose port is free for UDP and TCP, for a process. It returns each port once.
func FreeAddress() (netip.AddrPort, error) {
	conn, clients, err := ListenAnywhere()
	if err != nil {
		return netip.AddrPort{}, err
	}
	return conn.LocalAddr().(*net.UDPAddr).AddrPort(), errors.Join(Release(conn), Release(clients))
}

// Address returns a free address as host:port, or ends the test.
func Address(t testing.TB) string {
	t.Helper()
	address, err := FreeAddress()
	check(t, err)
	return address.String()
}

// Release closes a socket whose port may be opened again immediately. A process that the test starts has a copy of all
// open sockets until it executes its program, and a copy keeps the port in use.
func Release(socket io.Closer) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return socket.Close()
}
