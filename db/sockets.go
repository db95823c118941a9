package db

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
)

// sockets are the UDP socket of a node and the listeners for its clients.
type sockets struct {
	packets net.PacketConn
	clients []net.Listener
}

func (s *sockets) Close() error {
	errs := []error{s.packets.Close()}
	for _, l := range s.clients {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}

// listen opens the node's sockets before the node creates or requests anything, so that an error of a socket has no side
// effects.
func (n *Node) listen() (*sockets, error) {
	s := &sockets{packets: n.config.PacketConn}
	if n.config.Listener != nil {
		s.clients = append(s.clients, n.config.Listener)
	}
	if s.packets == nil {
		packets, clients, err := transport.OpenSockets(n.config.Listen)
		if errors.As(err, new(*net.DNSError)) {
			return nil, fmt.Errorf("%w; DNS does not resolve the name in --listen: give an IP address there, and the name in --advertise", err)
		}
		if err != nil {
			return nil, fmt.Errorf("%w; choose another --listen, or stop the process that uses it", err)
		}
		s.packets, s.clients = packets, append(s.clients, clients)
		if local := n.listenLocal(); local != nil {
			s.clients = append(s.clients, local)
		}
	}
	n.address = n.config.Advertise
	if n.address == "" {
		n.address = s.packets.LocalAddr().String()
	}
	return s, nil
}

// maxSocketPath is the maximum length of the path of a Unix socket (unix(7)).
const maxSocketPath = 107

// listenLocal opens the Unix socket in the data directory, which only the user of the node may use, like the files
// beside it. It replaces the socket of a process that was killed. Without it, clients on this machine use TCP.
func (n *Node) listenLocal() net.Listener {
	path := n.dir.File(driver.SocketFile)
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
