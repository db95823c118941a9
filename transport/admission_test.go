package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
)

func address(port int) net.Addr { return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port} }

// openAdmission returns an admission and the number of its refusals.
func openAdmission(limits Limits) (*admission, *atomic.Int64) {
	refused := new(atomic.Int64)
	return newAdmission(limits.withDefaults(), func(net.Addr, error) { refused.Add(1) }), refused
}

// begins starts a handshake. end ends it with a failure.
func begins(t *testing.T, a *admission, port int, verified bool) (end func(), err error) {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	_, err = a.begin(ctx, &quic.ClientInfo{RemoteAddr: address(port), AddrVerified: verified})
	return func() { cancel(&quic.HandshakeTimeoutError{}) }, err
}

// If all places are taken, a new handshake replaces the oldest one of the network with the most handshakes. The
// replaced one is refused when it is complete. Peers need no place, and the number of late handshakes is limited.
func TestHandshakesAtOnce(t *testing.T) {
	a, refused := openAdmission(Limits{Handshakes: 3})
	a.know(7, address(7).String())
	begin := func(remote net.Addr) (context.Context, func()) {
		t.Helper()
		ctx, cancel := context.WithCancelCause(t.Context())
		in, err := a.begin(ctx, &quic.ClientInfo{RemoteAddr: remote, AddrVerified: true})
		if err != nil {
			t.Fatal(err)
		}
		return in, func() { cancel(&quic.HandshakeTimeoutError{}) }
	}
	other, _ := begin(&net.UDPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1})
	first, end := begin(address(100))
	second, _ := begin(address(101))
	if _, _ = begin(address(7)); a.isLate(first) {
		t.Error("a peer has taken a place")
	}
	begin(&net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1})
	if a.isLate(other) || !a.isLate(first) || a.isLate(second) {
		t.Errorf("late are %t, %t, %t", a.isLate(other), a.isLate(first), a.isLate(second))
	}
	end()
	await(t, "the failure to be noted", func() bool { return refused.Load() == 1 })
	for i := range maxLate * 3 {
		begin(address(200 + i))
	}
	if _, err := a.begin(t.Context(), &quic.ClientInfo{RemoteAddr: address(300), AddrVerified: true}); !errors.Is(err, errManyHandshakes) {
		t.Errorf("one more: %v", err)
	}
}

// If too many handshakes come from unvalidated addresses, new connections must prove that they can receive at their
// address.
func TestUnvalidatedHandshakes(t *testing.T) {
	a, refused := openAdmission(Limits{Unvalidated: 2})
	var ends []func()
	for i := range 2 {
		if a.mustEcho(address(i)) {
			t.Fatalf("handshake %d must echo", i)
		}
		end, err := begins(t, a, i, false)
		if err != nil {
			t.Fatal(err)
		}
		ends = append(ends, end)
	}
	if _, err := begins(t, a, 3, true); err != nil {
		t.Fatal(err)
	}
	a.know(7, address(7).String())
	for range 2 {
		if a.mustEcho(address(7)) {
			t.Error("a peer must echo because of others")
		}
		if _, err := begins(t, a, 7, false); err != nil {
			t.Fatal(err)
		}
	}
	if !a.mustEcho(address(7)) {
		t.Error("the third that looks like the peer need not echo")
	}
	if !a.mustEcho(address(4)) {
		t.Error("the third need not echo")
	}
	ends[0]()
	await(t, "the failure to be noted", func() bool { return refused.Load() == 1 })
	if a.mustEcho(address(4)) {
		t.Error("after one ended the next must echo")
	}
}

// The number of handshakes per second is limited, and each network may use only half of it.
func TestHandshakesPerSecond(t *testing.T) {
	a, _ := openAdmission(Limits{HandshakesPerSecond: 4})
	from := func(network byte) error {
		_, err := a.begin(t.Context(), &quic.ClientInfo{RemoteAddr: &net.UDPAddr{IP: net.IPv4(10, 0, 0, network), Port: 1}, AddrVerified: true})
		return err
	}
	for i, want := range []error{nil, nil, errFastHandshakes} {
		if err := from(1); !errors.Is(err, want) {
			t.Errorf("handshake %d: %v, want %v", i+1, err, want)
		}
	}
	for i, want := range []error{nil, nil, errFastHandshakes} {
		if err := from(byte(2 + i)); !errors.Is(err, want) {
			t.Errorf("another network, %d: %v, want %v", i+1, err, want)
		}
	}
}

// A bucket permits its burst immediately and then its rate. It never holds more than its burst.
func TestBucket(t *testing.T) {
	b := bucket{rate: 2, burst: 3}
	now := time.Unix(1000, 0)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, 3}, {0, 0}, {499 * time.Millisecond, 0}, {time.Millisecond, 1}, {time.Second, 2}, {time.Hour, 3}, {-time.Hour, 0}} {
		now = now.Add(step.after)
		got := 0
		for b.allow(now) {
			got++
		}
		if got != step.want {
			t.Errorf("after %v: %d, want %d", step.after, got, step.want)
		}
	}
}

// forgive makes the next refusal be logged.
func (r *refusalLog) forgive() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.credit.spent = 0
}

// The first refusals are logged immediately, and later ones at a limited rate, with the number of omitted lines.
func TestRefusalsAreLimited(t *testing.T) {
	logs := new(logs)
	r := newRefusalLog(logs.logger())
	r.add(address(0), errDuplicate) // is no refusal
	for i := range 100 {
		r.add(address(i), errors.New("no"))
	}
	if got := len(logs.lines("refused a connection from", ": no")); got != refusalBurst {
		t.Errorf("%d lines, want %d", got, refusalBurst)
	}
	r.forgive()
	r.add(address(1), errors.New("no"))
	if want := fmt.Sprintf("not_logged_before=%d", 100-refusalBurst); len(logs.lines(want)) != 1 {
		t.Errorf("no line with %s:\n%v", want, logs.lines())
	}
}

// Each kind of failure to connect with a node is logged once. The numbers of kinds and nodes are limited.
func TestLoggedFailuresAreBounded(t *testing.T) {
	r := newRealm(t)
	a := r.start(1)
	for range 3 {
		for kind := range 2 * maxFailureKinds {
			a.logPeerFailure(2, address(2), fmt.Errorf("kind %d", kind))
		}
	}
	if got := len(r.logs.lines("peer=2")); got != maxFailureKinds {
		t.Errorf("%d lines, want %d", got, maxFailureKinds)
	}
	for id := range raft.ID(2 * maxFailedPeers) {
		a.logPeerFailure(100+id, address(2), errors.New("no"))
	}
	if got := len(a.failures); got != maxFailedPeers {
		t.Errorf("%d nodes are remembered, want %d", got, maxFailedPeers)
	}
}

// A handshake that falls silent is no refusal if its node has connected in the other direction.
func TestAbandonedHandshake(t *testing.T) {
	r := newRealm(t)
	a, b, unconnected := r.start(1), r.start(2), r.start(3)
	a.SetPeers(addresses([]*node{a, b}))
	a.awaitConnected(2)
	for _, test := range []struct {
		from     *node
		cause    error
		refusals int
	}{
		{b, &quic.IdleTimeoutError{}, 0},
		{b, &quic.TransportError{ErrorCode: quic.ProtocolViolation}, 1},
		{unconnected, &quic.IdleTimeoutError{}, 2},
	} {
		a.admission.refuse(test.from.Addr(), handshakeError(test.cause))
		lines, counted := r.logs.lines("refused a connection"), int(a.counters.refused.Load())
		if len(lines) != test.refusals || counted != test.refusals {
			t.Errorf("after %v from node %d, %d are counted and %q logged", test.cause, test.from.self, counted, lines)
		}
	}
}
