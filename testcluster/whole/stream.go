package whole

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// retransmission is the time after which lost data of a stream is sent again.
const retransmission = 200 * time.Millisecond

// end is one end of a simulated TCP connection between a client and a node. Data arrives in order and complete, but late
// if its packets are lost, as TCP sends them again.
type end struct {
	net.Conn
	from, to *net.TCPAddr
	closing  sync.Once
	closed   chan struct{}
}

func (e *end) LocalAddr() net.Addr  { return e.from }
func (e *end) RemoteAddr() net.Addr { return e.to }

func (e *end) Close() error {
	e.closing.Do(func() { close(e.closed) })
	return e.Conn.Close()
}

// clients is the listener of a node for its clients.
type clients struct {
	address *net.TCPAddr
	arrived chan net.Conn
	closing sync.Once
	closed  chan struct{}
}

// listen opens the listener of a node.
func (n *Network) listen(address *net.UDPAddr) *clients {
	l := &clients{address: (*net.TCPAddr)(address), arrived: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address.String()] = l
	return l
}

// Accept implements [net.Listener].
func (l *clients) Accept() (net.Conn, error) {
	select {
	case conn := <-l.arrived:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements [net.Listener].
func (l *clients) Addr() net.Addr { return l.address }

// Close implements [net.Listener].
func (l *clients) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

// Dial connects a client with the node at an address. A node that was killed does not answer.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	target, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	from, to := &net.TCPAddr{IP: clientHost, Port: n.clientPort()}, net.TCPAddrFromAddrPort(target)
	node := numberOf(to.Port)
	for !n.pass(0, node) || !n.pass(node, 0) {
		select {
		case <-time.After(retransmission):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("no node listens at %s", address)
	}
	near, toNode := net.Pipe()
	toClient, far := net.Pipe()
	client := &end{Conn: near, from: from, to: to, closed: make(chan struct{})}
	server := &end{Conn: far, from: to, to: from, closed: make(chan struct{})}
	go n.carry(toClient, toNode, 0, node, server.closed)
	go n.carry(toNode, toClient, node, 0, client.closed)
	select {
	case l.arrived <- server:
		return client, nil
	case <-l.closed:
	case <-ctx.Done():
	}
	return nil, errors.Join(errors.New("the node is closing"), client.Close(), server.Close())
}

// pass returns true when a packet of a client's connection has arrived, and false if it is lost.
func (n *Network) pass(from, to int) bool {
	n.mu.Lock()
	n.packets++
	down := n.sockets[firstPort+max(from, to)] == nil
	if down || n.loses(from, to) {
		n.lost++
		n.mu.Unlock()
		return false
	}
	latency := n.latency(from, to)
	n.mu.Unlock()
	time.Sleep(latency)
	return true
}

// maxQueued is the maximum number of segments that a sender can write before the first one has arrived. It is so large that
// no sender blocks while it holds a mutex, because virtual time would stop.
const maxQueued = 1 << 10

// maxSegment holds one TLS record, so a connection buffers the same amount whether or not a node gathers its records.
const maxSegment = 17 << 10

// carry delivers the data of one direction, and the end of the connection, until the receiver has closed its end.
func (n *Network) carry(to, from net.Conn, sender, receiver int, closed <-chan struct{}) {
	segments := make(chan []byte, maxQueued)
	go func() {
		defer close(segments)
		for data := make([]byte, maxSegment); ; {
			size, err := from.Read(data)
			if err != nil {
				return
			}
			segments <- slices.Clone(data[:size])
		}
	}()
	defer func() {
		to.Close()
		from.Close() // the sender's next write fails
		for range segments {
		}
	}()
	for {
		segment, open := <-segments
		if !n.deliver(sender, receiver, closed) || !open {
			return
		}
		if _, err := to.Write(segment); err != nil {
			return
		}
	}
}

// deliver sends a packet until it arrives. It returns false if the receiver has closed its end.
func (n *Network) deliver(from, to int, closed <-chan struct{}) bool {
	for !n.pass(from, to) {
		select {
		case <-time.After(retransmission):
		case <-closed:
			return false
		}
	}
	return true
}
