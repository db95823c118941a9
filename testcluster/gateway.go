package testcluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Gateway is the address of a node that runs in another process. It forwards packets in both directions and applies the
// rules of its Network, which identifies the sender of a packet by its port.
type Gateway struct {
	network *Network
	node    int
	conn    net.PacketConn
	process netip.AddrPort
	clients net.Listener

	group sync.WaitGroup
	mu    sync.Mutex // guards paths
	// paths contains a socket for each sender. It forwards the sender's packets to the process and receives the
	// answers.
	paths map[string]*net.UDPConn
}

// packetBytes is the maximum size of a forwarded packet.
const packetBytes = 64 << 10

// Gateway opens the address of a node and selects the address at which its process must listen. The caller closes the
// Gateway.
func (n *Network) Gateway(node int) (*Gateway, error) {
	address, err := FreeAddress()
	if err != nil {
		return nil, err
	}
	conn, err := n.PacketConn(node)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	n.byPort[address.Port()] = node
	n.mu.Unlock()
	clients, err := n.Listener(node)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	g := &Gateway{network: n, node: node, conn: conn, process: address, clients: clients, paths: make(map[string]*net.UDPConn)}
	g.group.Go(g.receive)
	g.group.Go(g.accept)
	return g, nil
}

// Process returns the address HOST:PORT at which the process must listen.
func (g *Gateway) Process() string { return g.process.String() }

// receive forwards packets to the process until the gateway is closed.
func (g *Gateway) receive() {
	buffer := make([]byte, packetBytes)
	for {
		size, from, err := g.conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		path, err := g.path(from)
		if err != nil {
			return
		}
		for _, delay := range g.network.arrival(from, g.conn.LocalAddr(), size) {
			if delay == 0 {
				_, _ = path.Write(buffer[:size]) // the write fails if the process does not run; then the packet is lost
				continue
			}
			held := append([]byte(nil), buffer[:size]...)
			g.network.later(delay, func() { _, _ = path.Write(held) })
		}
	}
}

// accept forwards the connections of clients to the process until the gateway is closed.
func (g *Gateway) accept() {
	for {
		client, err := g.clients.Accept()
		if err != nil {
			return
		}
		g.group.Go(func() {
			defer client.Close()
			node, err := net.Dial("tcp4", g.process.String())
			if err != nil {
				return // the process does not run
			}
			g.group.Go(func() {
				_, _ = io.Copy(node, client) // it ends with the connection
				node.Close()
			})
			_, _ = io.Copy(client, node)
		})
	}
}

// arrival applies the rules to a packet from outside the Network to a node. It returns a delay for each copy to
// deliver.
func (n *Network) arrival(from, to net.Addr, size int) []time.Duration {
	n.mu.Lock()
	sender, isNode := n.nodeAt(from)
	n.mu.Unlock()
	if !isNode {
		return []time.Duration{0}
	}
	return n.fate(sender, to, size)
}

// path returns the socket for a sender.
func (g *Gateway) path(sender net.Addr) (*net.UDPConn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.paths == nil {
		return nil, net.ErrClosed
	}
	if path := g.paths[sender.String()]; path != nil {
		return path, nil
	}
	path, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(g.process))
	if err != nil {
		return nil, fmt.Errorf("opening a path through a gateway: %w", err)
	}
	g.paths[sender.String()] = path
	g.group.Go(func() { g.answer(path, sender) })
	return path, nil
}

// answer forwards the packets of the process to a sender.
func (g *Gateway) answer(path *net.UDPConn, sender net.Addr) {
	buffer := make([]byte, packetBytes)
	for {
		size, err := path.Read(buffer)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			continue // the process did not run when a packet arrived
		}
		if _, err := g.conn.WriteTo(buffer[:size], sender); err != nil {
			return
		}
	}
}

// Close closes the address and all sockets.
func (g *Gateway) Close() error {
	errs := []error{g.conn.Close(), g.clients.Close()}
	g.mu.Lock()
	for _, path := range g.paths {
		errs = append(errs, path.Close())
	}
	g.paths = nil
	g.mu.Unlock()
	g.group.Wait()
	return errors.Join(errs...)
}
