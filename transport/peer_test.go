package transport

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// impatient makes nodes detect silent peers fast.
func impatient(c *Config) { c.Limits.PeerSilence = 300 * time.Millisecond }

// connections returns the number of connections of a node.
func (n *node) connections() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns)
}

// dial makes one attempt to connect with a peer, even if there is a connection, and serves it in the background. The
// channel is closed when the attempt has failed or its connection has ended.
func (n *node) dial(other *node) <-chan struct{} {
	n.mu.Lock()
	p := n.peerOf(other.self)
	if p.address == "" {
		n.t.Fatal("dialling a node that is no peer")
	}
	n.mu.Unlock()
	over := make(chan struct{})
	n.group.Go(func() {
		n.dialPeer(n.ctx, p, 0)
		close(over)
	})
	return over
}

// agreed reports whether both nodes use the same connection and dialler made it.
func agreed(a, b *node, dialler raft.ID) bool {
	ab, ba := a.linkTo(b.self), b.linkTo(a.self)
	return ab != nil && ba != nil && ab.dialler() == dialler && ba.dialler() == dialler &&
		a.connections() == 1 && b.connections() == 1
}

// If both sides dial, the connection that the node with the lower ID dialled remains.
func TestLowerIDWins(t *testing.T) {
	for _, first := range []raft.ID{1, 2} {
		t.Run(fmt.Sprintf("node %d dials first", first), func(t *testing.T) {
			r := newRealm(t)
			low, high := r.start(1), r.start(2)
			nodes := map[raft.ID]*node{1: low, 2: high}
			other := nodes[3-first]
			nodes[first].SetPeers(addresses([]*node{low, high}))
			low.awaitConnected(2)
			high.awaitConnected(1)
			if !agreed(low, high, first) {
				t.Fatalf("the connection is not the one that node %d dialled", first)
			}
			link := low.linkTo(2)
			other.SetPeers(addresses([]*node{low, high}))
			over := other.dial(nodes[first])
			if first == 1 {
				<-over // it is closed because the connection was refused
			}
			await(t, "one connection, dialled by the lower id", func() bool { return agreed(low, high, 1) })
			if stayed := low.linkTo(2) == link; stayed != (first == 1) {
				t.Errorf("the first connection stayed: %v", stayed)
			}
			low.reach(high)
			high.reach(low)
		})
	}
}

// Of two connections with a peer, the one that the lower ID dialled is preferred, and otherwise the later one. The peer
// makes the same decision.
func TestBetterConnection(t *testing.T) {
	for _, test := range []struct {
		oldDialler, newDialler raft.ID
		want                   bool
	}{{1, 1, true}, {2, 2, true}, {2, 1, true}, {1, 2, false}} {
		for self := range raft.ID(2) {
			e := &Endpoint{self: self + 1}
			old := &link{endpoint: e, peer: 2 - self, dialled: test.oldDialler == e.self}
			later := &link{endpoint: e, peer: 2 - self, dialled: test.newDialler == e.self}
			if got := later.replaces(old); got != test.want {
				t.Errorf("at node %d, %+v: got %v", e.self, test, got)
			}
		}
	}
}

// If a peer connects first, dialling it ends without a log line.
func TestPeerIsFaster(t *testing.T) {
	r := newRealm(t)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	a, b := r.start(1), r.start(2)
	a.SetPeers(map[raft.ID]string{2: silent.LocalAddr().String()})
	if _, _, err := silent.ReadFrom(make([]byte, 2000)); err != nil {
		t.Fatal(err)
	}
	b.SetPeers(addresses([]*node{a, b}))
	a.awaitConnected(2)
	await(t, "the attempt to end", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.peers[2].abort == nil
	})
	if lines := r.logs.lines("no answer"); len(lines) != 0 {
		t.Errorf("logged %v", lines)
	}
}

// If a peer is restarted and does not dial, the loss of the connection is detected immediately, because the peer
// answers the next packet with a reset.
func TestRestartIsNoticed(t *testing.T) {
	r := newRealm(t)
	stays, dies := r.start(1), r.start(2)
	stays.SetPeers(addresses([]*node{dies}))
	stays.awaitConnected(2)
	stays.reach(dies)
	dies.conn.cut.Store(true)
	dies.close()
	stays.reach(r.startAt(2, dies.address()))
	r.logs.await(t, "lost the connection with a peer", "node=1 peer=2", "or was restarted")
}

// If all nodes dial at the same time, one connection remains per pair, and both sides use the same one.
func TestAllDialAtOnce(t *testing.T) {
	r := newRealm(t)
	nodes := []*node{r.start(1), r.start(2), r.start(3)}
	for _, n := range nodes {
		n.SetPeers(addresses(nodes))
	}
	for _, n := range nodes {
		for _, other := range nodes {
			if n != other {
				n.dial(other)
			}
		}
	}
	await(t, "one connection per pair", func() bool {
		for _, n := range nodes {
			for _, other := range nodes {
				if n == other {
					continue
				}
				there, back := n.linkTo(other.self), other.linkTo(n.self)
				if there == nil || back == nil || there.dialler() != back.dialler() || n.connections() != 2 {
					return false
				}
			}
		}
		return true
	})
	for _, n := range nodes {
		n.reach(nodes[n.self%3])
	}
}

// A peer that was killed and restarted is connected again, and OnUnreachable reports the lost messages.
func TestPeerRestarts(t *testing.T) {
	for _, restarted := range []raft.ID{1, 2} {
		t.Run(fmt.Sprint("node ", restarted), func(t *testing.T) {
			r := newRealm(t)
			stays, dies := r.start(3-restarted), r.start(restarted)
			meet(t, stays, dies)
			before := stays.linkTo(restarted)
			dies.conn.cut.Store(true) // it does not close its connections
			dies.close()
			again := r.startAt(restarted, dies.address())
			again.SetPeers(map[raft.ID]string{stays.self: stays.address()})
			stays.reach(again)
			again.reach(stays)
			if now := stays.linkTo(restarted); now == nil || now.incarnation != again.config.Incarnation || now == before {
				t.Error("the connection is not with the new incarnation")
			}
			if lost := awaitValue(t, "a call of OnUnreachable", stays.lost); lost != restarted {
				t.Errorf("messages to node %d were lost, says OnUnreachable", lost)
			}
		})
	}
}

// A silent peer is considered disconnected on both sides. When the network works again, the nodes reconnect.
func TestCutAndHeal(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		a, b := r.start(1, impatient), r.start(2, impatient)
		meet(t, a, b)
		accepted := "node=1 peer=2" // QUIC alone would need 5 s to detect it there
		if a.linkTo(2).dialled {
			accepted = "node=2 peer=1"
		}
		b.conn.cut.Store(true)
		await(t, "both to notice the cut", func() bool { return !a.Connected(2) && !b.Connected(1) })
		r.logs.await(t, "lost the connection with a peer", accepted, "no packets were received for 300ms")
		r.logs.await(t, "no connection with a peer", "node=1 peer=2", "no answer")
		b.conn.cut.Store(false)
		a.reach(b)
		b.reach(a)
	})
}

// Idle peers stay connected because they exchange their clocks.
func TestIdlePeersStayConnected(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		a, b := r.start(1, impatient), r.start(2, impatient)
		meet(t, a, b)
		link := a.linkTo(2)
		clocks := a.counters.clocks.Load()
		// Eight messages take four times as long as the silence after which the connection would end.
		await(t, "clocks", func() bool { return a.counters.clocks.Load() >= clocks+8 })
		if a.linkTo(2) != link || b.linkTo(1) == nil {
			t.Error("the connection did not stay")
		}
	})
}

// A peer that was removed from the set is disconnected and not dialled. It may still dial this node.
func TestFormerPeerIsGuest(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	meet(t, a, b)
	a.SetPeers(nil)
	r.logs.await(t, "lost the connection with a peer", "node=2 peer=1", "node 2 is no longer a member")
	b.reach(a)
	a.reach(b)
	await(t, "the guest's connection", func() bool { return agreed(a, b, 2) })
}

// After the connection with a peer with a new address has ended, the peer is dialled at that address.
func TestPeerMoves(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	meet(t, a, b)
	b.close()
	moved := r.start(2)
	a.SetPeers(map[raft.ID]string{2: moved.address()})
	a.reach(moved)
}

// Seek connects with a member of which only the address is known. It distinguishes the node itself, a node that is
// already connected, and an address without a node.
func TestSeek(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	a.SetPeers(map[raft.ID]string{2: freeAddress(t)}) // the old address of node 2
	if id, err := a.Seek(t.Context(), b.address()); err != nil || id != 2 {
		t.Fatalf("sought node %d, %v", id, err)
	}
	await(t, "the connection", func() bool { return a.Connected(2) && b.Connected(1) })
	link := a.linkTo(2)
	if id, err := a.Seek(t.Context(), b.address()); err != nil || id != 2 || a.linkTo(2) != link {
		t.Errorf("sought again: node %d, %v, another connection: %v", id, err, a.linkTo(2) != link)
	}
	if _, err := a.Seek(t.Context(), a.address()); err == nil || !strings.Contains(err.Error(), "the node itself") {
		t.Errorf("sought itself: %v", err)
	}
	if _, err := a.Seek(t.Context(), freeAddress(t)); !errors.Is(err, ErrUnreachable) {
		t.Errorf("seeking an unused address: %v", err)
	}
	a.close()
	if _, err := a.Seek(t.Context(), b.address()); err == nil {
		t.Error("a closed endpoint seeks")
	}
}

// freeAddress returns an address at which no process listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	socket, err := listenUDP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := socket.Close(); err != nil {
		t.Fatal(err)
	}
	return socket.LocalAddr().String()
}

// executions returns the next-to-last version and one with a fingerprint.
func executions(fingerprint string) []*sqlpb.Execution {
	return []*sqlpb.Execution{{Version: 1, Fingerprint: []byte(fingerprint + " before")}, {Version: 2, Fingerprint: []byte(fingerprint)}}
}

// A peer is accepted if its program contains other versions than the one in use, or not the one in use.
func TestOtherExecutions(t *testing.T) {
	r := newRealm(t)
	a := r.start(1)
	b := r.start(2, func(c *Config) {
		c.Executions = append(executions("same everywhere")[1:], &sqlpb.Execution{Version: 3})
	})
	c := r.start(3, func(c *Config) { c.Executions = executions("same everywhere")[:1] })
	a.SetPeers(addresses([]*node{a, b, c}))
	a.awaitConnected(2)
	a.awaitConnected(3)
	if a.Executions(2)[1].Version != 3 || len(a.Executions(3)) != 1 || a.Executions(4) != nil {
		t.Error("the endpoint does not know which versions its peers contain")
	}
}

// A peer needs the least version or a later one, so a later release may drop that version.
func TestLeastExecution(t *testing.T) {
	r := newRealm(t)
	a := r.start(1, func(c *Config) { c.LeastExecution = 2 })
	newer := r.start(2, func(c *Config) { c.Executions = []*sqlpb.Execution{{Version: 3}} })
	older := r.start(3, func(c *Config) { c.Executions = executions("same everywhere")[:1] })
	a.SetPeers(addresses([]*node{a, newer, older}))
	a.awaitConnected(2)
	await(t, "the refusal", func() bool { return len(r.logs.lines("node 3 runs a release that is too old")) > 0 })
}

// An old release may refuse this node first, because it misreads the fingerprints. That must not hide the steps of its upgrade.
func TestOldReleaseIsNamedAfterItsRefusal(t *testing.T) {
	r := newRealm(t)
	a := r.start(1, func(c *Config) { c.LeastExecution = 2 })
	a.logPeerFailure(3, address(3), ErrRefused)
	older := r.start(3, func(c *Config) { c.Executions = executions("same everywhere")[:1] })
	a.SetPeers(addresses([]*node{a, older}))
	r.logs.await(t, "no connection with a peer", "node=1 peer=3", "node 3 runs a release that is too old")
}

// A peer that computes the version in use differently is refused, and each side logs one line with both fingerprints.
func TestFingerprintMismatch(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2, func(c *Config) { c.Executions = executions("another version") })
	a.SetPeers(addresses([]*node{a, b}))
	await(t, "a second refusal", func() bool { return a.Counters().Refused >= 2 && b.Counters().Refused >= 2 })
	for _, line := range []string{"node=1 peer=2", "node=2 peer=1"} {
		lines := r.logs.lines("no connection with a peer", line, "computes execution version 2 differently", "616e6f7468657220", "73616d6520657665")
		if len(lines) != 1 || len(r.logs.lines()) != 2 {
			t.Errorf("logged %d lines for %s:\n%v", len(lines), line, r.logs.lines())
		}
	}
	if a.Connected(2) || b.Connected(1) {
		t.Error("they are connected")
	}
}

// Nodes of one cluster with different epochs do not connect, regardless of who dials. Both logs contain the node that
// must join again.
func TestEpochMismatch(t *testing.T) {
	old, first := identity.Epoch{}, identity.Epoch{Number: 1, Mark: [8]byte{1}}
	other, second := identity.Epoch{Number: 1, Mark: [8]byte{2}}, identity.Epoch{Number: 2, Mark: [8]byte{1}}
	behind := "node 2 was left behind when the cluster was recovered without it (epoch %v): to bring it back, stop it, delete its data directory"
	for _, test := range []struct {
		one, two identity.Epoch
		says     string
	}{
		{first, old, fmt.Sprintf(behind, first)},
		{second, other, fmt.Sprintf(behind, second)},
		{first, other, "the cluster was recovered twice, apart"},
	} {
		r := newRealm(t)
		a := r.start(1, func(c *Config) { c.Epoch = test.one })
		b := r.start(2, func(c *Config) { c.Epoch = test.two })
		a.SetPeers(addresses([]*node{a, b}))
		b.SetPeers(addresses([]*node{a, b}))
		r.logs.await(t, "no connection with a peer", "node=1 peer=2", test.says)
		r.logs.await(t, "no connection with a peer", "node=2 peer=1", test.says)
		if a.Connected(2) || b.Connected(1) {
			t.Error("they are connected")
		}
		b.Send(raft.Vote{From: 2, To: 1, Term: 9})
		a.close()
		b.close()
		if len(a.messages) > 0 {
			t.Error("a message came through")
		}
	}
}

// If another node answers at the address of a peer, it is refused.
func TestWrongNodeAnswers(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	a.SetPeers(map[raft.ID]string{3: b.address()})
	r.logs.await(t, "no connection with a peer", "node=1 peer=3", "node 2 answers at the address of node 3")
	if a.Connected(3) || a.Connected(2) {
		t.Error("they are connected")
	}
}

// Two nodes with copies of one data directory do not connect.
func TestSameNodeTwice(t *testing.T) {
	r := newRealm(t)
	a, copied := r.start(1), r.start(1)
	a.SetPeers(map[raft.ID]string{2: copied.address()})
	r.logs.await(t, "no connection with a peer", "node=1 peer=2", "node 1 answers at the address of node 2")
	if a.Connected(1) || a.Connected(2) || copied.Connected(1) {
		t.Error("they are connected")
	}
}

// Connections of a node of another cluster, with an expired certificate, without a certificate or with another protocol
// are refused. Each refusal is logged with the reason, and peers stay connected.
func TestStrangersAreRefused(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	meet(t, a, b)
	link := a.linkTo(2)
	stranger := newRealm(t)
	who := stranger.identity(2)
	client := newCredential(t, r.authority, "ann", identity.RoleAdmin)
	tests := []struct {
		protocol    string
		certificate []tls.Certificate
		want        string
	}{
		{identity.ProtocolPeer, []tls.Certificate{who.Certificate}, fmt.Sprintf("node 2 belongs to cluster %x, but this is cluster %x", stranger.authority.Cluster, r.authority.Cluster)},
		{identity.ProtocolPeer, []tls.Certificate{expired(t, r.authority)}, "the certificate of node 2 expired at 2020-01-02T00:00:00Z"},
		{identity.ProtocolPeer, nil, "no certificate was sent, but rsqld-peer/1 requires one"},
		{identity.ProtocolPeer, []tls.Certificate{client.Certificate}, `client "ann" may not use rsqld-peer/1`},
		{"h3", []tls.Certificate{client.Certificate}, `it supports the protocols ["h3"], and this node supports ["rsqld-peer/1" "rsqld-join/1"]`},
	}
	for _, test := range tests {
		a.refusals.forgive() // this test does not check the rate of log lines
		from := shake(t, a.address(), test.protocol, test.certificate)
		r.logs.await(t, "refused a connection from "+from, quoted(test.want))
	}
	if got := a.Counters().Refused; got != uint64(len(tests)) {
		t.Errorf("counted %d refusals, want %d", got, len(tests))
	}
	a.reach(b)
	if a.linkTo(2) != link {
		t.Error("the peers did not stay connected")
	}
	await(t, "the handshakes to be counted out", func() bool {
		a.admission.mu.Lock()
		defer a.admission.mu.Unlock()
		return len(a.admission.open) == 0 && a.admission.unvalidated == 0 && a.admission.unvalidatedPeers == 0
	})
}

// quoted returns text as it appears inside a quoted log line.
func quoted(text string) string {
	q := fmt.Sprintf("%q", text)
	return q[1 : len(q)-1]
}

// shake tries a handshake that the node at address must refuse, and returns its own address.
func shake(t *testing.T, address, protocol string, certificate []tls.Certificate) string {
	t.Helper()
	socket, err := listenUDP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	transport := &quic.Transport{Conn: socket}
	defer func() { transport.Close(); socket.Close() }()
	remote, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := transport.Dial(timeout(t), remote, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}, Certificates: certificate}, nil)
	if err == nil { // the client completes the handshake before the node does
		_, err = conn.AcceptStream(timeout(t))
	}
	var refused *quic.TransportError
	if !errors.As(err, &refused) || !refused.Remote {
		t.Errorf("%s: got %v, want a refusal by the node", protocol, err)
	}
	if protocol != "h3" && !errors.Is(explain(err), ErrRefused) {
		t.Errorf("%v is explained as %v", err, explain(err))
	}
	return socket.LocalAddr().String()
}

// expired returns an expired certificate of node 2.
func expired(t *testing.T, authority *identity.Authority) tls.Certificate {
	t.Helper()
	signer, err := x509.ParsePKCS8PrivateKey(authority.KeyDER())
	if err != nil {
		t.Fatal(err)
	}
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs: []*url.URL{{Scheme: "rsqld", Host: fmt.Sprintf("%x", authority.Cluster), Path: "/2"}},
	}, authority.Certificate, public, signer)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der, authority.Certificate.Raw}, PrivateKey: key}
}

// When a peer that never answered is removed from the set, dialling stops immediately.
func TestDeadPeerLeaves(t *testing.T) {
	r := newRealm(t)
	a := r.start(1)
	dead := r.start(2)
	dead.close()
	a.SetPeers(map[raft.ID]string{1: a.address(), 2: dead.address(), 3: "no such address"})
	r.logs.await(t, "no connection with a peer", "node=1 peer=2", "no answer")
	r.logs.await(t, "no connection with a peer", "node=1 peer=3", "is not host:port")
	a.SetPeers(nil)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.peers) != 0 {
		t.Errorf("%d peers are left", len(a.peers))
	}
}

// Idle nodes receive each other's wall clock and age. These messages are not delivered to the core.
func TestIdlePeersTellTheirClocks(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		type told struct {
			peer  raft.ID
			clock int64
		}
		heard, aged := make(chan told, 1), make(chan int64, 1)
		wrong := time.Unix(1_000_000_000, 0)
		a := r.start(1, impatient, func(c *Config) {
			c.OnClock = func(peer raft.ID, clock int64) { offer(heard, told{peer, clock}) }
			c.OnAge = func(_ raft.ID, age int64) { offer(aged, age) }
		})
		b := r.start(2, impatient, func(c *Config) {
			c.Now = func() time.Time { return wrong }
			c.Age = func() int64 { return 42 }
		})
		meet(t, a, b)
		if got := <-aged; got != 42 {
			t.Errorf("node 1 heard the age %d, want 42", got)
		}
		for range 3 {
			got := awaitValue(t, "a clock", heard)
			if want := (told{2, wrong.UnixNano()}); got != want {
				t.Errorf("node 1 heard %v, want %v", got, want)
			}
		}
		select {
		case m := <-a.messages:
			t.Errorf("the core of node 1 got %v", m)
		case m := <-b.messages:
			t.Errorf("the core of node 2 got %v", m)
		default:
		}
	})
}
