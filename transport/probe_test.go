package transport

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// entryOf returns an append with one entry of a size.
func entryOf(from, to raft.ID, size int) raft.Append {
	return raft.Append{Envelope: raft.Envelope{From: from, To: to, Term: 1}, Prev: raft.EntryID{Term: 1, Index: 1},
		Entries: []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 2}, Data: make([]byte, size)}}}
}

// A connection that loses its full packets is replaced although its small ones arrive, whichever node sends the data.
func TestStuckConnectionIsReplaced(t *testing.T) {
	for _, size := range []int{1500, 1 << 20} {
		for sender := range 2 {
			simulateNetwork(t, func(t *testing.T, r *realm, network *network) {
				nodes := []*node{r.start(1), r.start(2)}
				meet(t, nodes...)
				time.Sleep(3 * time.Second)
				from, to := nodes[sender], nodes[1-sender]
				stuck := from.linkTo(to.self)
				network.largest.Store(1000)
				from.Send(entryOf(from.self, to.self, size))
				time.Sleep(4 * time.Second)
				if from.Sending(to.self) {
					t.Errorf("%d bytes: the stuck connection counts as sending", size)
				}
				time.Sleep(3 * time.Second)
				if !isDone(stuck.done) {
					t.Fatalf("%d bytes: the connection is open after 7 s", size)
				}
				r.logs.await(t, "WARN", "not acknowledged", "1200 bytes")
				network.largest.Store(0)
				meet(t, nodes...)
				from.Send(entryOf(from.self, to.self, size))
				if m, is := to.receive().(raft.Append); !is || len(m.Entries[0].Data) != size {
					t.Errorf("%d bytes: the new connection delivered another message", size)
				}
			})
		}
	}
}

func isDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// An entry that needs 15 s on a slow network keeps its connection at both ends.
func TestLongEntryKeepsConnection(t *testing.T) {
	simulateNetwork(t, func(t *testing.T, r *realm, network *network) {
		leader, follower := r.start(1), r.start(2)
		meet(t, leader, follower)
		first := leader.linkTo(2)
		network.pace.Store(int64(10 * time.Microsecond))
		leader.Send(entryOf(1, 2, 1_500_000))
		time.Sleep(10 * time.Second)
		if !leader.Sending(2) {
			t.Error("the leader is not sending")
		}
		follower.receive()
		if leader.linkTo(2) != first || leader.Sending(2) {
			t.Errorf("the connection was replaced, or is still sending: %q", r.logs.lines())
		}
	})
}

// heartbeats sends a heartbeat and its answer 20 times a second.
func heartbeats(from, to *node, lasting time.Duration) {
	for range lasting / (50 * time.Millisecond) {
		from.Send(raft.Heartbeat{Envelope: raft.Envelope{From: from.self, To: to.self, Term: 1}})
		to.receive()
		to.Send(raft.HeartbeatAck{Envelope: raft.Envelope{From: to.self, To: from.self, Term: 1}})
		from.receive()
		time.Sleep(50 * time.Millisecond)
	}
}

// A connection that carries only heartbeats needs no probes. One packet of data among them causes a probe.
func TestIdleConnectionIsNotProbed(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		one, two := r.start(1), r.start(2)
		meet(t, one, two)
		answers := func() [2]uint64 {
			return [2]uint64{one.linkTo(2).prober.answers.Load(), two.linkTo(1).prober.answers.Load()}
		}
		heartbeats(one, two, 3*time.Second)
		before := answers()
		heartbeats(one, two, 20*time.Second)
		if after := answers(); before[0] == 0 || before[1] == 0 || after != before {
			t.Errorf("%d probes were answered, and later %d", before, after)
		}
		one.Send(entryOf(1, 2, 1000))
		two.receive()
		heartbeats(one, two, 3*time.Second)
		if after := answers(); after[0] != before[0]+1 {
			t.Errorf("%d probes were answered, and after an entry %d", before, after)
		}
	})
}

// measuredConn records the size of its largest packet. It permits QUIC to discover the MTU.
type measuredConn struct {
	net.PacketConn
	socket  syscall.Conn
	largest atomic.Int64
}

func (c *measuredConn) SyscallConn() (syscall.RawConn, error) { return c.socket.SyscallConn() }

func (c *measuredConn) WriteTo(p []byte, to net.Addr) (int, error) {
	if size := int64(len(p)); size > c.largest.Load() {
		c.largest.Store(size)
	}
	return c.PacketConn.WriteTo(p, to)
}

// Packets keep the size that RFC 9000 requires of every path, also where larger ones would arrive.
func TestPacketsStaySmall(t *testing.T) {
	r := newRealm(t)
	measured := new(measuredConn)
	one := r.start(1, func(c *Config) {
		measured.PacketConn, measured.socket = c.Conn, c.Conn.(*faultyConn).PacketConn.(syscall.Conn)
		c.Conn = measured
	})
	two := r.start(2)
	meet(t, one, two)
	for range 50 {
		one.Send(entryOf(1, 2, 20_000))
		two.receive()
	}
	if largest := measured.largest.Load(); largest != 1200 {
		t.Errorf("the largest packet has %d bytes", largest)
	}
}
