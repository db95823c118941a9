package transport

import (
	"math/rand/v2"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/transport/identity"
)

// firstPacket returns the first packet of a QUIC client.
func firstPacket(t *testing.T) []byte {
	t.Helper()
	catcher, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer catcher.Close()
	socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	transport := &quic.Transport{Conn: socket}
	defer func() { transport.Close(); socket.Close() }()
	dialled := make(chan struct{})
	ctx := timeout(t)
	go func() {
		defer close(dialled)
		token := identity.NewToken(newRealm(t).authority.Certificate)
		if conn, err := transport.Dial(ctx, catcher.LocalAddr(), token.TLS(), nil); err == nil {
			conn.CloseWithError(0, "")
			t.Error("the catcher answered")
		}
	}()
	defer func() { transport.Close(); <-dialled }()
	packet := make([]byte, 2000)
	if err := catcher.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	n, _, err := catcher.ReadFrom(packet)
	if err != nil {
		t.Fatal(err)
	}
	return packet[:n]
}

// Garbage and first packets of unfinished handshakes use little memory and cause few log lines. Peers and clients stay
// connected, and new clients can connect. The flood consists of bursts with pauses between them: at full speed, the
// kernel would also drop packets of new clients, and the result would be random.
func TestFlood(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1, serving(echo)), r.start(2)
	meet(t, a, b)
	link := a.linkTo(2)
	session := r.client(a).open(t)
	burst := newFlood(t, a.address())
	before, peak := heapBytes(), uint64(0)
	for round := range uint64(200) {
		burst(50)
		a.reach(b)
		b.reach(a)
		echoes(t, session, round)
		if round%20 == 19 {
			await(t, "the flood to get all the handshakes that it may", func() bool {
				burst(50) // those of the first rounds expire on a slow machine
				return a.admission.mustEcho(address(1))
			})
			newcomer := r.client(a).open(t) // it must prove that it can receive at its address
			say(t, newcomer, ping(1))
			hear(t, newcomer)
			newcomer.Close()
			peak = max(peak, heapBytes())
		}
	}
	if const50 := uint64(50 << 20); peak > before+const50 {
		t.Errorf("memory grew from %d to %d MiB", before>>20, peak>>20)
	}
	if a.linkTo(2) != link {
		t.Error("the peers lost their connection")
	}
	if lines := len(r.logs.lines("refused a connection from")); lines > 2*refusalBurst+int(patience/refusalInterval) {
		t.Errorf("%d lines were logged", lines)
	}
}

// heapBytes returns the number of bytes that the process uses for objects and stacks.
func heapBytes() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapInuse + stats.StackInuse
}

// newFlood returns a function that sends a number of packets to an address.
func newFlood(t *testing.T, address string) func(count int) {
	t.Helper()
	socket, err := net.Dial("udp4", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	initial := firstPacket(t)
	random := rand.New(rand.NewPCG(1, 2))
	fill := func(p []byte) []byte {
		for i := range p {
			p[i] = byte(random.Uint32())
		}
		return p
	}
	garbage := make([]byte, 1400)
	return func(count int) {
		t.Helper()
		for i := range count {
			packet := initial // the same packet
			switch i % 4 {
			case 0:
				packet = fill(garbage[:1+random.IntN(len(garbage)-1)])
			case 1, 2:
				fill(initial[6:14]) // a new connection: its ID begins at byte 6
			}
			if _, err := socket.Write(packet); err != nil {
				t.Fatalf("flooding: %v", err)
			}
		}
	}
}
