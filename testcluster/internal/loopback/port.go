package loopback

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// Ports are outside the ephemeral ranges (from 32768 on Linux, from 49152 on other systems), so that the system does
// not assign the port of a stopped node to another process.
const (
	firstPort    = 10_000
	ports        = 22_000
	portAttempts = 1000
)

// A port is unused before its node starts and while it is stopped, and the tests of several packages run at the same
// time. So a process takes its ports from blocks, each of which it claims by listening on its first port.
const (
	blockPorts = 100
	// maxClaims leaves blocks for other processes during a long run.
	maxClaims = 20
)

// portSequence hands out ports in ascending order, starting with a random block.
type portSequence struct {
	mu     sync.Mutex
	tried  int
	claims []net.Listener
}

// ownPorts serves all networks of the process, so none of them gets the port of another one's stopped node.
var ownPorts = portSequence{tried: rand.IntN(ports/blockPorts) * blockPorts}

// next returns a port that no other sequence returns, or an error if its next block is taken.
func (s *portSequence) next() (uint16, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tried%blockPorts == 0 {
		claim, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: firstPort + s.tried%ports})
		if err != nil {
			s.tried += blockPorts
			return 0, err
		}
		s.tried, s.claims = s.tried+1, append(s.claims, claim)
	}
	port := uint16(firstPort + s.tried%ports)
	s.tried++
	if len(s.claims) <= maxClaims {
		return port, nil
	}
	oldest := s.claims[0]
	s.claims = s.claims[1:]
	return port, oldest.Close()
}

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
		var port uint16
		if port, err = ownPorts.next(); err != nil {
			continue
		}
		if conn, clients, err = Listen(port); err == nil {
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

// Release closes a socket whose port may be opened again immediately. A process that the test starts has a copy of all
// open sockets until it executes its program, and a copy keeps the port in use.
func Release(socket io.Closer) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return socket.Close()
}
