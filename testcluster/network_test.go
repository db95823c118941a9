package testcluster

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// patience limits the waits of the network's tests. quiet is how long a test waits for a packet that must not arrive.
const (
	patience = 10 * time.Second
	quiet    = 30 * time.Millisecond
)

// openNetwork creates a network with sockets for the nodes 1 to count, and a socket of a client.
func openNetwork(t *testing.T, count int) (*Network, []net.PacketConn, net.PacketConn) {
	t.Helper()
	t.Cleanup(func() { goleak.VerifyNone(t) })
	n := NewNetwork(1)
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("closing the network: %v", err)
		}
	})
	conns := make([]net.PacketConn, count+1)
	for i := 1; i <= count; i++ {
		conns[i] = attach(t, n, i)
	}
	client, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return n, conns, client
}

func attach(t *testing.T, n *Network, node int) net.PacketConn {
	t.Helper()
	conn, err := n.PacketConn(node)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func send(t *testing.T, from, to net.PacketConn, number uint64) {
	t.Helper()
	if _, err := from.WriteTo(binary.BigEndian.AppendUint64(nil, number), to.LocalAddr()); err != nil {
		t.Fatal(err)
	}
}

// next returns the number of the next packet, or false if no packet arrives in time.
func next(t *testing.T, conn net.PacketConn, within time.Duration) (uint64, bool) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		t.Fatal(err)
	}
	var p [8]byte
	if _, _, err := conn.ReadFrom(p[:]); err != nil {
		return 0, false
	}
	return binary.BigEndian.Uint64(p[:]), true
}

// passes checks that a packet arrives before any other.
func passes(t *testing.T, from, to net.PacketConn) {
	t.Helper()
	mark := uint64(time.Now().UnixNano())
	send(t, from, to, mark)
	if got, ok := next(t, to, patience); !ok || got != mark {
		t.Errorf("got packet %[2]d (%[3]v), want %[1]d", mark, got, ok)
	}
}

// vanishes checks that a packet does not arrive.
func vanishes(t *testing.T, from, to net.PacketConn) {
	t.Helper()
	send(t, from, to, 1)
	if got, ok := next(t, to, quiet); ok {
		t.Errorf("packet %d arrived", got)
	}
}

// Cut drops the packets of one direction between two nodes until it is ended.
func TestCut(t *testing.T) {
	n, c, client := openNetwork(t, 3)
	n.Cut(1, 2, true)
	vanishes(t, c[1], c[2])
	passes(t, c[2], c[1])
	passes(t, c[1], c[3])
	passes(t, c[1], client)
	passes(t, client, c[2])
	n.Cut(1, 2, false)
	passes(t, c[1], c[2])
}

// Narrow drops the packets of one direction that exceed a size.
func TestNarrow(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	n.Narrow(1, 2, 7) // the packets of the test have 8 bytes
	vanishes(t, c[1], c[2])
	passes(t, c[2], c[1])
	n.Narrow(1, 2, 8)
	passes(t, c[1], c[2])
}

// Partition drops all packets between its groups. Packets within a group and those of clients are not affected. Heal
// ends it.
func TestPartition(t *testing.T) {
	n, c, client := openNetwork(t, 4)
	n.Partition([]int{1, 2}, []int{3})
	for from := 1; from <= 4; from++ {
		for to := 1; to <= 4; to++ {
			switch {
			case from == to:
			case from <= 2 && to <= 2:
				passes(t, c[from], c[to])
			default:
				vanishes(t, c[from], c[to])
			}
		}
		passes(t, client, c[from])
		passes(t, c[from], client)
	}
	n.Heal()
	passes(t, c[1], c[3])
	passes(t, c[4], c[1])
}

// A silenced node cannot exchange packets with nodes or clients. Heal does not end this.
func TestSilence(t *testing.T) {
	n, c, client := openNetwork(t, 2)
	n.Silence(1, true)
	n.Heal()
	for _, other := range []net.PacketConn{c[2], client} {
		vanishes(t, c[1], other)
		vanishes(t, other, c[1])
	}
	n.Silence(1, false)
	passes(t, c[1], c[2])
	passes(t, client, c[1])
}

// Drop drops packets with the given probability. Networks with the same seed drop the same packets.
func TestDrop(t *testing.T) {
	const count, mark = 400, 1000
	run := func() (arrived []uint64) {
		n, c, client := openNetwork(t, 2)
		n.Drop(1, 2, 0.25)
		for i := range uint64(count) {
			send(t, c[1], c[2], i)
			send(t, client, c[2], mark)
			for {
				got, ok := next(t, c[2], patience)
				if !ok {
					t.Fatal("the client's packet was lost")
				}
				if got == mark {
					break
				}
				arrived = append(arrived, got)
			}
		}
		return arrived
	}
	first := run()
	if len(first) < 250 || len(first) > 350 {
		t.Errorf("%d of %d packets arrived, want about 300", len(first), count)
	}
	if second := run(); !slices.Equal(first, second) {
		t.Error("networks with the same seed dropped different packets")
	}
}

// Duplicate delivers packets twice.
func TestDuplicate(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	n.Duplicate(1, 2, 1)
	send(t, c[1], c[2], 7)
	for range 2 {
		if got, ok := next(t, c[2], patience); !ok || got != 7 {
			t.Fatalf("got %d, %v", got, ok)
		}
	}
	if got, ok := next(t, c[2], quiet); ok {
		t.Errorf("packet %d arrived a third time", got)
	}
}

// A delayed packet arrives after later packets without a delay and not before the delay has passed. Its content is not
// affected if the sender reuses its buffer.
func TestDelay(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	n.Slow(1, time.Hour)
	send(t, c[1], c[2], 2)
	passes(t, c[2], c[1])
	n.Heal()
	passes(t, c[1], c[2])

	const delay = 50 * time.Millisecond
	n.Slow(1, delay)
	packet := binary.BigEndian.AppendUint64(nil, 1)
	start := time.Now()
	if _, err := c[1].WriteTo(packet, c[2].LocalAddr()); err != nil {
		t.Fatal(err)
	}
	packet[0] = 99
	n.Heal()
	if got, ok := next(t, c[2], patience); !ok || got != 1 {
		t.Fatalf("got %d, %v, want 1", got, ok)
	}
	if took := time.Since(start); took < delay {
		t.Errorf("the packet took %v", took)
	}
}

// With jitter, packets arrive in another order and none is lost.
func TestJitter(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	n.Delay(1, 2, 0, 20*time.Millisecond)
	const count = 100
	for i := range uint64(count) {
		send(t, c[1], c[2], i)
	}
	var arrived []uint64
	for range count {
		got, ok := next(t, c[2], patience)
		if !ok {
			t.Fatalf("%d of %d arrived", len(arrived), count)
		}
		arrived = append(arrived, got)
	}
	if slices.IsSorted(arrived) {
		t.Error("all packets arrived in order")
	}
}

// A node gets the same address again after its socket was closed.
func TestReopen(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	address := n.Address(1)
	if address != c[1].LocalAddr().String() {
		t.Errorf("the address is %s, but that of the socket is %v", address, c[1].LocalAddr())
	}
	if _, err := n.PacketConn(1); err == nil {
		t.Error("the socket was opened twice")
	}
	if err := c[1].Close(); err != nil {
		t.Fatal(err)
	}
	if n.Address(1) != address {
		t.Error("the address has changed")
	}
	again := attach(t, n, 1)
	if again.LocalAddr().String() != address {
		t.Errorf("the address is %v, want %s", again.LocalAddr(), address)
	}
	passes(t, c[2], again)
	if unknown := n.Address(3); unknown != "" {
		t.Errorf("an unknown node has the address %s", unknown)
	}
}

// Close drops delayed packets and closes the sockets. After it, PacketConn fails.
func TestCloseNetwork(t *testing.T) {
	n, c, _ := openNetwork(t, 2)
	n.Slow(1, time.Hour)
	for i := range uint64(100) {
		send(t, c[1], c[2], i)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := c[1].WriteTo(nil, c[2].LocalAddr()); err != nil {
		t.Errorf("sending a packet in a closed network: %v, want no error", err)
	}
	if _, err := n.PacketConn(3); fmt.Sprint(err) != "opening the socket of node 3: the network is closed" {
		t.Errorf("got %v", err)
	}
}
