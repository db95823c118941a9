package transport

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go/testutils/simnet"
)

// network is a simulated network with a latency of a millisecond. It drops packets to an address without a socket.
type network struct {
	simnet.PerfectRouter
	sockets int
	// largest is the size above which packets are lost, and pace the time that each byte occupies the network. Zero
	// means no limit.
	largest, pace atomic.Int64

	mu   sync.Mutex           // guards free
	free map[string]time.Time // by sender: when its previous packets have left
}

func (n *network) SendPacket(p simnet.Packet) error {
	size := int64(len(p.Data))
	if largest := n.largest.Load(); largest != 0 && size > largest {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	const longestQueue = 100 * time.Millisecond
	wait := max(0, time.Until(n.free[p.From.String()])) + time.Duration(size*n.pace.Load())
	if wait > longestQueue {
		return nil
	}
	n.free[p.From.String()] = time.Now().Add(wait)
	time.AfterFunc(wait+time.Millisecond, func() { _ = n.PerfectRouter.SendPacket(p) })
	return nil
}

// listen opens a socket. Port 0 selects a new address.
func (n *network) listen(address string) (net.PacketConn, error) {
	resolved, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	if resolved.Port == 0 {
		n.sockets++
		resolved.Port = 1000 + n.sockets
	}
	resolved.IP = resolved.IP.To4() // the router compares bytes
	return simnet.NewBlockingSimConn(resolved, n), nil
}

// unusedAddress is an address without a socket.
const unusedAddress = "127.0.0.1:9"

// simulate runs a test in virtual time, so that a delay of the machine exceeds no timeout.
func simulate(t *testing.T, test func(*testing.T, *realm)) {
	t.Helper()
	simulateNetwork(t, func(t *testing.T, r *realm, _ *network) { test(t, r) })
}

// simulateNetwork is simulate for a test that changes the network.
func simulateNetwork(t *testing.T, test func(*testing.T, *realm, *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRealm(t)
		sockets := &network{free: make(map[string]time.Time)}
		r.listen = func(address string) (net.PacketConn, net.Listener, error) {
			socket, err := sockets.listen(address)
			if err != nil {
				return nil, nil, err
			}
			return socket, newPipeListener((*net.TCPAddr)(socket.LocalAddr().(*net.UDPAddr))), nil
		}
		test(t, r, sockets)
	})
}

// dialOptions returns the options of a joining node in the network.
func (n *network) dialOptions() DialOptions {
	return DialOptions{Socket: func() (net.PacketConn, error) { return n.listen("127.0.0.1:0") }}
}

// pipeListener is the listener of a simulated node for its clients.
type pipeListener struct {
	address net.Addr
	arrived chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func newPipeListener(address net.Addr) *pipeListener {
	return &pipeListener{address: address, arrived: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) Addr() net.Addr { return l.address }

func (l *pipeListener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.arrived:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// dial is a SessionOptions.Dial that connects with the listener.
func (l *pipeListener) dial(context.Context, string) (net.Conn, error) {
	client, near := net.Pipe()
	far, server := net.Pipe()
	select {
	case l.arrived <- server:
		go carry(far, near)
		go carry(near, far)
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// carry copies one direction of a connection through a buffer, as the kernel does. Without it, a writer would block
// while it holds a mutex, which stops virtual time.
func carry(to, from net.Conn) {
	segments := make(chan []byte, 1024)
	go func() {
		defer close(segments)
		for data := make([]byte, 32<<10); ; {
			size, err := from.Read(data)
			if err != nil {
				return
			}
			segments <- slices.Clone(data[:size])
		}
	}()
	defer to.Close()
	for segment := range segments {
		_, _ = to.Write(segment) // data for a closed end is lost
	}
}
