package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
)

// sockets are the UDP socket of a node and the listeners for its clients.
type sockets struct {
	packets net.PacketConn
	clients []net.Listener
	// makeshift is set if the network address of the node was not available. The next start tries it again.
	makeshift bool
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
func (n *Node) listen(ctx context.Context) (*sockets, error) {
	s := &sockets{packets: n.config.PacketConn}
	if n.config.Listener != nil {
		s.clients = append(s.clients, n.config.Listener)
	}
	n.address = n.config.Advertise
	if s.packets == nil {
		if err := n.openSockets(ctx, s); err != nil {
			return nil, err
		}
		if local := n.listenLocal(); local != nil {
			s.clients = append(s.clients, local)
		}
	}
	n.address = cmp.Or(n.address, s.packets.LocalAddr().String())
	return s, nil
}

// openSockets listens on the first of the listenAddresses that is available.
func (n *Node) openSockets(ctx context.Context, s *sockets) error {
	addresses, err := n.listenAddresses(ctx)
	if err != nil {
		return err
	}
	var first error
	for _, address := range addresses {
		packets, clients, err := transport.OpenSockets(address)
		if err != nil {
			first = cmp.Or(first, err)
			continue
		}
		s.packets, s.clients = packets, append(s.clients, clients)
		if isLoopback(address) && !isLoopback(addresses[0]) {
			s.makeshift = true
			n.log.Warn("only this machine can reach the node: choose its address with --listen", "err", first)
		}
		if n.config.Listen == "" && !isLoopback(address) {
			n.address = cmp.Or(n.address, address) // it may be a name
			n.listenForCommands(s)
		}
		return nil
	}
	if errors.As(first, new(*net.DNSError)) {
		return fmt.Errorf("%w; DNS does not resolve the name in --listen: give an IP address there, "+
			"and the name in --advertise", first)
	}
	return fmt.Errorf("%w; choose another --listen, or stop the process that uses it", first)
}

// listenForCommands lets clients on this machine find a node without Config.Listen at their default address.
func (n *Node) listenForCommands(s *sockets) {
	l, err := net.Listen("tcp", DefaultListen)
	if err != nil {
		n.log.Info("clients on this machine must name the address of the node", "address", n.address, "err", err)
		return
	}
	s.clients = slices.Insert(s.clients, 0, l) // the last one gives the HTTPListener its address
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
