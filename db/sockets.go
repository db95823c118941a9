package db

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/transport"
)

// sockets are the UDP socket of a node and the listeners for its clients.
type sockets struct {
	packets net.PacketConn
	tcp     net.Listener // has the address of packets; nil if the program has provided that socket
	others  []net.Listener
}

// newSockets takes over the sockets that the program has provided.
func newSockets(c *Config) *sockets {
	s := &sockets{packets: c.machine.PacketConn}
	if c.machine.Listener != nil {
		s.others = append(s.others, c.machine.Listener)
	}
	return s
}

// bind closes the UDP socket and its TCP listener, and opens them at an address.
func (s *sockets) bind(listen string) (err error) {
	if s.tcp != nil {
		err = errors.Join(s.packets.Close(), s.tcp.Close())
		s.packets, s.tcp = nil, nil
	}
	if err == nil {
		s.packets, s.tcp, err = transport.OpenSockets(listen)
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*net.DNSError)):
		return fmt.Errorf("%w; DNS does not resolve the name in --listen: give an IP address there, "+
			"and the name in --advertise", err)
	case isForeignAddress(err):
		return fmt.Errorf("%w; this machine does not have that address: choose another --listen", err)
	}
	return fmt.Errorf("%w; choose another --listen, or stop the process that uses it", err)
}

// listeners returns all listeners. The last one gives the HTTPListener its address.
func (s *sockets) listeners() []net.Listener {
	if s.tcp == nil {
		return s.others
	}
	return append(slices.Clone(s.others), s.tcp)
}

func (s *sockets) Close() (err error) {
	if s.packets != nil {
		err = s.packets.Close()
	}
	for _, l := range s.listeners() {
		err = errors.Join(err, l.Close())
	}
	return err
}

// finishListening stores the address of the node, and adds the listeners for clients on this machine.
func (n *Node) finishListening(ctx context.Context, s *sockets) {
	bound := s.packets.LocalAddr().String()
	n.listensOnAll = n.config.choosesAddress() && unspecified(bound)
	isSettled := !n.listensOnAll || n.config.Advertise != "" || address.Port(bound) != address.Port(n.self.Address)
	if isSettled && n.self.Address != n.Address() { // otherwise followAddress stores it
		n.self.Address = n.Address()
		n.storeAddress()
	}
	if n.config.choosesAddress() && !address.IsNetwork(bound) && address.IsNetwork(n.Address()) {
		n.log.Warn("only this machine can reach the node, because it has no peers: for others, add --listen 0.0.0.0",
			"listen", bound, "advertise", n.Address())
	}
	if n.servesDefaultAddress(ctx) {
		if l, err := net.Listen("tcp", DefaultListen); err == nil {
			s.others = append(s.others, l)
		} else {
			n.log.Info("clients on this machine must name the address of the node", "address", n.Address(), "err", err)
		}
	}
	if n.config.machine.PacketConn == nil {
		if l := n.listenLocal(); l != nil {
			s.others = append(s.others, l)
		}
	}
}

// isForeignAddress reports whether listening has failed because the machine does not have the address.
func isForeignAddress(err error) bool {
	const onWindows = syscall.Errno(10049) // WSAEADDRNOTAVAIL
	return errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, onWindows)
}

// maxSocketPath is the maximum length of the path of a Unix socket: 107 bytes on Linux, and 103 on macOS.
const maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1

// listenLocal opens the Unix socket in the data directory, which only the user of the node may use, like the files
// beside it. It replaces the socket of a process that was killed. Without it, clients on this machine use TCP.
func (n *Node) listenLocal() net.Listener {
	path := n.dir.File(driver.SocketFile)
	if len(path) > maxSocketPath { // the working directory may be long
		path = filepath.Join(n.config.dataAsGiven, driver.SocketFile)
	}
	var l net.Listener
	err := os.Remove(path) // the lock of the directory proves that no other process uses it
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("its path has more than %d bytes", maxSocketPath)
		if len(path) <= maxSocketPath {
			l, err = net.Listen("unix", path)
		}
	}
	if err == nil {
		if err = os.Chmod(path, 0o600); err == nil {
			return l
		}
		err = errors.Join(err, l.Close())
	}
	n.log.Info("clients on this machine use TCP, because the Unix socket cannot be opened", "path", path, "err", err)
	return nil
}
