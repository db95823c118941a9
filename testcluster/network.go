package testcluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/loopback"
)

// Network connects nodes through UDP sockets on loopback and injects faults. Each ordered pair of nodes has a rule that
// blocks all packets or large ones, drops or duplicates them randomly, or delays them. A changed rule applies to packets
// sent afterwards.
//
// Rules identify nodes by their addresses. They do not affect the packets of clients, unless the node is silenced. All
// methods may be called concurrently.
type Network struct {
	mu       sync.Mutex // guards the fields below; never held while blocking
	random   *rand.Rand
	nodes    map[int]*attachment
	byPort   map[uint16]int // node at each port
	rules    map[direction]rule
	silenced map[int]bool
	closed   bool

	delayed sync.WaitGroup // timers of delayed packets
	timers  map[*time.Timer]struct{}
}

// attachment contains the sockets of a node.
type attachment struct {
	port    uint16
	conn    *packetConn  // nil while the node is down
	clients net.Listener // nil after Listener has returned it
}

// direction is an ordered pair of nodes.
type direction struct{ from, to int }

// rule defines the faults of one direction. The zero rule has none.
type rule struct {
	cut             bool
	drop, duplicate float64 // probabilities
	delay, jitter   time.Duration
	largest         int // size in bytes above which packets are dropped, or 0
}

// NewNetwork returns a network without faults. seed seeds the random faults.
func NewNetwork(seed uint64) *Network {
	return &Network{
		random: rand.New(rand.NewPCG(seed, 0)), nodes: make(map[int]*attachment), byPort: make(map[uint16]int),
		rules: make(map[direction]rule), silenced: make(map[int]bool), timers: make(map[*time.Timer]struct{}),
	}
}

// PacketConn opens the sockets of a node and returns the one for packets, which the node must close. A restarted node
// gets its previous address.
func (n *Network) PacketConn(node int) (net.PacketConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.nodes[node]
	switch {
	case n.closed:
		return nil, fmt.Errorf("opening the socket of node %d: the network is closed", node)
	case a != nil && a.conn != nil:
		return nil, fmt.Errorf("opening the socket of node %d: it is open", node)
	}
	var conn *net.UDPConn
	var clients net.Listener
	var err error
	if a != nil {
		conn, clients, err = loopback.Listen(a.port)
	} else {
		conn, clients, err = loopback.ListenAnywhere()
	}
	if err != nil {
		return nil, fmt.Errorf("opening the sockets of node %d: %w", node, err)
	}
	if a == nil {
		a = &attachment{port: conn.LocalAddr().(*net.UDPAddr).AddrPort().Port()}
		n.nodes[node], n.byPort[a.port] = a, node
	}
	a.conn, a.clients = &packetConn{socket: conn, network: n, node: node}, clients
	return a.conn, nil
}

// FreeAddress returns a loopback address whose port is free for UDP and TCP, for a process. It returns each port once.
func FreeAddress() (netip.AddrPort, error) { return loopback.FreeAddress() }

// Address returns host:port of a node, or "" before its socket was opened for the first time.
func (n *Network) Address(node int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if a := n.nodes[node]; a != nil {
		return fmt.Sprintf("127.0.0.1:%d", a.port)
	}
	return ""
}

// set changes one rule.
func (n *Network) set(from, to int, change func(*rule)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.rules[direction{from, to}]
	change(&r)
	n.rules[direction{from, to}] = r
}

// Cut drops all packets from from to to, or ends that if cut is false. It does not affect the other direction.
func (n *Network) Cut(from, to int, cut bool) {
	n.set(from, to, func(r *rule) { r.cut = cut })
}

// Partition disconnects nodes of different groups and connects nodes of the same group. A node without a group is
// isolated.
func (n *Network) Partition(groups ...[]int) {
	group := make(map[int]int)
	for g, members := range groups {
		for _, node := range members {
			group[node] = g + 1
		}
	}
	n.each(func(from, to int, r *rule) { r.cut = group[from] == 0 || group[from] != group[to] })
}

// each changes the rules of all ordered pairs of nodes.
func (n *Network) each(change func(from, to int, r *rule)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for from := range n.nodes {
		for to := range n.nodes {
			if from != to {
				r := n.rules[direction{from, to}]
				change(from, to, &r)
				n.rules[direction{from, to}] = r
			}
		}
	}
}

// Drop drops packets of one direction with a probability.
func (n *Network) Drop(from, to int, probability float64) {
	n.set(from, to, func(r *rule) { r.drop = probability })
}

// Narrow drops the packets of one direction that have more than largest bytes. 0 ends that.
func (n *Network) Narrow(from, to, largest int) {
	n.set(from, to, func(r *rule) { r.largest = largest })
}

// Duplicate duplicates packets of one direction with a probability.
func (n *Network) Duplicate(from, to int, probability float64) {
	n.set(from, to, func(r *rule) { r.duplicate = probability })
}

// Delay delays packets of one direction by delay plus a random part of jitter, which can reorder them.
func (n *Network) Delay(from, to int, delay, jitter time.Duration) {
	n.set(from, to, func(r *rule) { r.delay, r.jitter = delay, jitter })
}

// Slow delays all packets from a node to the other nodes.
func (n *Network) Slow(node int, delay time.Duration) {
	n.each(func(from, _ int, r *rule) {
		if from == node {
			r.delay, r.jitter = delay, 0
		}
	})
}

// Silence disconnects a node from all nodes and clients, or ends that. Heal does not end it.
func (n *Network) Silence(node int, silent bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silenced[node] = silent
}

// Heal removes all rules. It does not affect packets that are already delayed.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.rules)
}

// Close drops delayed packets and closes the remaining sockets.
func (n *Network) Close() error {
	n.mu.Lock()
	n.closed = true
	for timer := range n.timers {
		if timer.Stop() {
			n.delayed.Done()
		}
	}
	clear(n.timers)
	var open []*packetConn
	for _, a := range n.nodes {
		if a.conn != nil {
			open = append(open, a.conn)
		}
	}
	n.mu.Unlock()
	n.delayed.Wait()
	var errs []error
	for _, conn := range open {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// fate applies the rules to one packet with size bytes. It returns a delay for each copy to deliver.
func (n *Network) fate(from int, to net.Addr, size int) []time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.silenced[from] || n.closed {
		return nil
	}
	node, isNode := n.nodeAt(to)
	if !isNode {
		return []time.Duration{0}
	}
	r := n.rules[direction{from, node}]
	if r.cut || n.silenced[node] || r.largest > 0 && size > r.largest || r.drop > 0 && n.random.Float64() < r.drop {
		return nil
	}
	copies := []time.Duration{n.draw(r)}
	if r.duplicate > 0 && n.random.Float64() < r.duplicate {
		copies = append(copies, n.draw(r))
	}
	return copies
}

// draw returns the delay of one packet. The caller holds n.mu.
func (n *Network) draw(r rule) time.Duration {
	if r.jitter <= 0 {
		return r.delay
	}
	return r.delay + time.Duration(n.random.Int64N(int64(r.jitter)))
}

// nodeAt returns the node at an address. The caller holds n.mu.
func (n *Network) nodeAt(address net.Addr) (node int, ok bool) {
	udp, ok := address.(*net.UDPAddr)
	if !ok || !udp.IP.IsLoopback() {
		return 0, false
	}
	node, ok = n.byPort[uint16(udp.Port)]
	return node, ok
}

func (n *Network) isSilenced(node int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.silenced[node]
}

// later sends a packet after a delay, unless the network is closed by then.
func (n *Network) later(delay time.Duration, send func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	n.delayed.Add(1)
	var timer *time.Timer
	timer = time.AfterFunc(delay, func() {
		defer n.delayed.Done()
		n.mu.Lock() // later adds the timer to the map before it unlocks
		delete(n.timers, timer)
		n.mu.Unlock()
		send()
	})
	n.timers[timer] = struct{}{}
}

// detach records that a node has closed its packet connection. It closes the socket for clients if the node did not
// take it.
func (n *Network) detach(node int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.nodes[node]
	unused := a.clients
	a.conn, a.clients = nil, nil
	if unused == nil {
		return nil
	}
	return loopback.Release(unused)
}

// packetConn is the socket of one node and applies the rules to all packets. It hides the additional methods of a UDP
// socket, which QUIC would use to bypass the rules.
type packetConn struct {
	socket  *net.UDPConn
	network *Network
	node    int
	close   sync.Once
	err     error // of close
}

// WriteTo implements net.PacketConn. It reports no error for packets that the rules drop.
func (c *packetConn) WriteTo(p []byte, to net.Addr) (int, error) {
	for _, delay := range c.network.fate(c.node, to, len(p)) {
		if delay == 0 {
			if _, err := c.socket.WriteTo(p, to); err != nil {
				return 0, err
			}
			continue
		}
		held := slices.Clone(p)
		c.network.later(delay, func() {
			// The write fails if the node was closed. Then the packet is lost.
			_, _ = c.socket.WriteTo(held, to)
		})
	}
	return len(p), nil
}

// ReadFrom implements net.PacketConn. A silenced node receives nothing.
func (c *packetConn) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		size, from, err := c.socket.ReadFrom(p)
		if err != nil || !c.network.isSilenced(c.node) {
			return size, from, err
		}
	}
}

// Close implements net.PacketConn.
func (c *packetConn) Close() error {
	c.close.Do(func() {
		c.err = errors.Join(loopback.Release(c.socket), c.network.detach(c.node))
	})
	return c.err
}

func (c *packetConn) LocalAddr() net.Addr                { return c.socket.LocalAddr() }
func (c *packetConn) SetDeadline(t time.Time) error      { return c.socket.SetDeadline(t) }
func (c *packetConn) SetReadDeadline(t time.Time) error  { return c.socket.SetReadDeadline(t) }
func (c *packetConn) SetWriteDeadline(t time.Time) error { return c.socket.SetWriteDeadline(t) }

// SetReadBuffer sets the size of the kernel's receive buffer, which QUIC enlarges.
func (c *packetConn) SetReadBuffer(bytes int) error { return c.socket.SetReadBuffer(bytes) }

// SetWriteBuffer sets the size of the kernel's send buffer.
func (c *packetConn) SetWriteBuffer(bytes int) error { return c.socket.SetWriteBuffer(bytes) }

// Listener returns the TCP socket for the clients of a node, which the node must close. PacketConn has opened it at the
// same address. While the node is silenced, its clients receive nothing.
func (n *Network) Listener(node int) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.nodes[node]
	if a == nil || a.clients == nil {
		return nil, fmt.Errorf("node %d has no socket for clients: call PacketConn before each call of Listener", node)
	}
	l := &clientListener{a.clients, n, node}
	a.clients = nil
	return l, nil
}

type clientListener struct {
	net.Listener
	network *Network
	node    int
}

func (l *clientListener) Close() error { return loopback.Release(l.Listener) }

func (l *clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &clientConn{conn.(*net.TCPConn), l}, nil
}

// clientConn is the node's end of a client's connection.
type clientConn struct {
	*net.TCPConn
	listener *clientListener
}

func (c *clientConn) Write(p []byte) (int, error) {
	if c.listener.network.isSilenced(c.listener.node) {
		return len(p), nil
	}
	return c.TCPConn.Write(p)
}
