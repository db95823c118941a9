package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// patience limits every wait in the tests. It is much longer than the expected times.
const patience = 20 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var seed = flag.Uint64("seed", 1, "the seed of the incarnations of nodes")

// serial provides the numbers that must differ: those of clusters and heartbeats.
var serial atomic.Uint64

// realm contains the authority of a cluster and the log of its nodes.
type realm struct {
	t          testing.TB
	authority  *identity.Authority
	identities map[raft.ID]*identity.Identity
	logs       *logs
	// incarnations are in no order, as if clocks were set back.
	incarnations rand.Source
	// listen opens the sockets of nodes. The listener for clients may be nil.
	listen func(address string) (net.PacketConn, net.Listener, error)
}

func newRealm(t testing.TB) *realm {
	t.Helper()
	var cluster identity.Cluster
	binary.BigEndian.PutUint64(cluster[:], serial.Add(1))
	authority, err := identity.NewAuthority(cluster)
	if err != nil {
		t.Fatal(err)
	}
	return &realm{t: t, authority: authority, identities: make(map[raft.ID]*identity.Identity), logs: new(logs),
		incarnations: rand.NewPCG(*seed, 0), listen: OpenSockets}
}

// newCredential returns the credential of a client.
func newCredential(t testing.TB, authority *identity.Authority, name string, role identity.Role) *identity.Credential {
	t.Helper()
	c, err := authority.NewCredential(name, role)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// identity returns the identity of a node. A restarted node keeps its key.
func (r *realm) identity(id raft.ID) *identity.Identity {
	r.t.Helper()
	if r.identities[id] == nil {
		who, err := r.authority.NewIdentity(id)
		if err != nil {
			r.t.Fatal(err)
		}
		r.identities[id] = who
	}
	return r.identities[id]
}

// offer sends a value unless the channel is full.
func offer[T any](c chan<- T, value T) {
	select {
	case c <- value:
	default:
	}
}

// awaitValue returns the next value of a channel. what describes it.
func awaitValue[T any](t testing.TB, what string, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(patience):
		t.Fatalf("timeout while waiting for %s", what)
	}
	return value
}

// node is an endpoint that records received messages and reported losses.
type node struct {
	*Endpoint
	t        testing.TB
	conn     *faultyConn
	sessions string         // address for clients
	options  SessionOptions // with which clients reach it
	messages chan raft.Message
	lost     chan raft.ID
	cloned   chan error
}

// start starts a node and closes it at the end of the test. changes modify its configuration.
func (r *realm) start(id raft.ID, changes ...func(*Config)) *node {
	r.t.Helper()
	return r.startAt(id, "127.0.0.1:0", changes...)
}

func (r *realm) startAt(id raft.ID, address string, changes ...func(*Config)) *node {
	r.t.Helper()
	n := r.begin(id, address, changes...)
	n.SetPeers(nil) // without members it becomes active immediately
	await(r.t, "the node to be active", n.Active)
	return n
}

// begin starts a node that is not active yet.
func (r *realm) begin(id raft.ID, address string, changes ...func(*Config)) *node {
	r.t.Helper()
	socket, sessions, err := r.listen(address)
	if err != nil {
		r.t.Fatal(err)
	}
	n := &node{t: r.t, conn: &faultyConn{PacketConn: socket}, messages: make(chan raft.Message, 4096), lost: make(chan raft.ID, 64), cloned: make(chan error, 64)}
	config := Config{
		Conn: n.conn, Identity: r.identity(id), Executions: executions("same everywhere"),
		Execution:   func() uint32 { return 2 },
		Incarnation: r.incarnations.Uint64() | 1, Logger: r.logs.logger(),
		OnMessage: func(m raft.Message) {
			select {
			case n.messages <- m:
			default:
				r.t.Errorf("node %d: the messages are not received", id)
			}
		},
		OnCloned:      func(err error) { offer(n.cloned, err) },
		OnUnreachable: func(id raft.ID) { offer(n.lost, id) },
	}
	if sessions != nil {
		config.Listeners, n.sessions = []net.Listener{sessions}, sessions.Addr().String()
	}
	if pipes, simulated := sessions.(*pipeListener); simulated {
		n.options.Dial = pipes.dial
	}
	for _, change := range changes {
		change(&config)
	}
	if n.Endpoint, err = Listen(config); err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { n.close() })
	return n
}

func (n *node) close() {
	if err := n.Close(); err != nil {
		n.t.Errorf("closing node %d: %v", n.self, err)
	}
}

func (n *node) address() string { return n.Addr().String() }

// meet makes the nodes each other's peers and waits until all are connected.
func meet(t testing.TB, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.SetPeers(addresses(nodes))
	}
	for _, n := range nodes {
		for _, other := range nodes {
			if n != other {
				n.awaitConnected(other.self)
			}
		}
	}
	// If both sides dialled, a second connection may still replace the first one.
	for _, n := range nodes {
		await(t, fmt.Sprintf("node %d to have one connection with each peer", n.self), n.settled)
	}
}

// settled reports whether every connection is in use and no attempt is in progress.
func (n *node) settled() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.peers {
		if p.abort != nil {
			return false
		}
	}
	return len(n.conns) == len(*n.links.Load())
}

func addresses(nodes []*node) map[raft.ID]string {
	peers := make(map[raft.ID]string)
	for _, n := range nodes {
		peers[n.self] = n.address()
	}
	return peers
}

func (n *node) awaitConnected(peer raft.ID) {
	n.t.Helper()
	await(n.t, fmt.Sprintf("node %d to be connected with node %d", n.self, peer), func() bool { return n.Connected(peer) })
}

// receive returns the next message.
func (n *node) receive() raft.Message {
	n.t.Helper()
	return awaitValue(n.t, fmt.Sprint("a message to node ", n.self), n.messages)
}

// reach sends heartbeats to a node until one arrives, because they may be lost while connections change.
func (n *node) reach(other *node) {
	n.t.Helper()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	deadline := time.After(patience)
	mark := serial.Add(1)
	for {
		n.Send(raft.Heartbeat{Envelope: raft.Envelope{From: n.self, To: other.self, Term: 1}, Round: mark})
		select {
		case m := <-other.messages:
			if beat, ok := m.(raft.Heartbeat); ok && beat.Round == mark {
				return
			}
		case <-ticker.C:
		case <-deadline:
			n.t.Fatalf("node %d does not reach node %d", n.self, other.self)
		}
	}
}

// await waits until holds returns true.
func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	deadline := time.After(patience)
	for !holds() {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("timeout while waiting for %s", what)
		}
	}
}

func timeout(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// faultyConn is a socket that can lose packets.
type faultyConn struct {
	net.PacketConn
	cut atomic.Bool // drops all packets in both directions
}

func (c *faultyConn) WriteTo(p []byte, to net.Addr) (int, error) {
	if c.cut.Load() {
		return len(p), nil
	}
	return c.PacketConn.WriteTo(p, to)
}

func (c *faultyConn) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(p)
		if err != nil || !c.cut.Load() {
			return n, from, err
		}
	}
}

// logs records the log.
type logs struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logs) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// lines returns the lines that contain all of the words.
func (l *logs) lines(words ...string) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
next:
	for line := range strings.Lines(l.text.String()) {
		for _, word := range words {
			if !strings.Contains(line, word) {
				continue next
			}
		}
		found = append(found, line)
	}
	return found
}

// await waits for a line that contains all of the words.
func (l *logs) await(t testing.TB, words ...string) {
	t.Helper()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	deadline := time.After(patience)
	for len(l.lines(words...)) == 0 {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("no line with %q in the log:\n%s", words, strings.Join(l.lines(), ""))
		}
	}
}
