package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// twoAddresses resolves every name to an address without a node, and then to that of the nodes.
func twoAddresses(context.Context, string) ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("127.0.9.9"), loopback}, nil
}

func failingDNS(context.Context, string) ([]netip.Addr, error) {
	return nil, errors.New("server misbehaving")
}

func (n *node) named() string {
	_, port, _ := net.SplitHostPort(n.address())
	return "db.test:" + port
}

func TestMemberIsFoundWithoutDNSAfterRestart(t *testing.T) {
	t.Parallel()
	r := newRealm(t)
	saved := make(chan KnownAddresses, 1)
	two := r.start(2)
	peers := map[raft.ID]string{2: two.named()}
	one := r.start(1, func(c *Config) { c.resolver, c.OnKnown = twoAddresses, func(k KnownAddresses) { offer(saved, k) } })
	one.SetPeers(peers)
	one.awaitConnected(2)
	known := awaitValue(t, "the addresses", saved)
	if len(known) != 1 || !slices.Equal(known[two.named()], []netip.Addr{loopback}) {
		t.Fatalf("saved %v", known)
	}
	one.close()

	three := r.start(3, func(c *Config) { c.resolver = failingDNS })
	three.SetPeers(peers)
	r.logs.await(t, "WARN", "node=3", "DNS does not resolve")
	if err := three.Unresolved(2); err == nil || !strings.Contains(err.Error(), "server misbehaving") {
		t.Errorf("a node that knows no address: %v", err)
	}

	one = r.start(1, func(c *Config) { c.resolver, c.Known = failingDNS, known })
	one.SetPeers(peers)
	one.awaitConnected(2)
}

func TestMemberIsFoundDespiteWrongAnswer(t *testing.T) {
	t.Parallel()
	r := newRealm(t)
	two := r.start(2)
	one := r.start(1, func(c *Config) {
		c.Known = KnownAddresses{two.named(): {loopback}}
		c.resolver = func(context.Context, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("127.0.9.9")}, nil
		}
	})
	one.SetPeers(map[raft.ID]string{2: two.named()})
	one.awaitConnected(2)
	r.logs.await(t, "WARN", "DNS", "127.0.9.9", "remembered=127.0.0.1")
}

func TestOriginOfMemberIsRemembered(t *testing.T) {
	r := newRealm(t)
	saved := make(chan KnownAddresses, 1)
	one := r.start(1, func(c *Config) { c.resolver, c.OnKnown = failingDNS, func(k KnownAddresses) { offer(saved, k) } })
	two := r.start(2)
	one.SetPeers(map[raft.ID]string{2: two.named()})
	two.SetPeers(map[raft.ID]string{1: one.address()})
	if known := awaitValue(t, "the addresses", saved); !slices.Equal(known[two.named()], []netip.Addr{loopback}) {
		t.Errorf("saved %v", known)
	}
}

// A node that claims the name of another machine is remembered there, and must not count as its owner.
func TestIdentifyBelievesOnlyDNS(t *testing.T) {
	t.Parallel()
	r := newRealm(t)
	two := r.start(2)
	one := r.start(1, func(c *Config) { c.resolver = twoAddresses })
	for address, want := range map[string]raft.ID{two.named(): 2, one.address(): 1} {
		if id, err := one.Identify(timeout(t), address); id != want || err != nil {
			t.Errorf("at %s: node %d, %v", address, id, err)
		}
	}
	three := r.start(3, func(c *Config) { c.resolver, c.Known = failingDNS, KnownAddresses{two.named(): {loopback}} })
	if id, err := three.Identify(timeout(t), two.named()); err == nil {
		t.Errorf("node %d was found without DNS", id)
	}
	if logged := r.logs.lines("WARN"); len(logged) > 0 || one.Connected(2) {
		t.Errorf("connected: %t, logged: %v", one.Connected(2), logged)
	}
}

func TestSeekAndJoinTryAllAddresses(t *testing.T) {
	t.Parallel()
	r := newRealm(t)
	one, two := r.start(1, func(c *Config) { c.resolver = twoAddresses }), r.start(2)
	if id, err := one.Seek(timeout(t), two.named()); id != 2 || err != nil {
		t.Errorf("found node %d, %v", id, err)
	}
	token := identity.NewToken(r.authority.Certificate)
	if _, err := Join(timeout(t), two.named(), token, newJoin(), DialOptions{resolver: twoAddresses}); err != nil {
		t.Errorf("the join: %v", err)
	}
	_, err := Join(timeout(t), two.named(), token, newJoin(), DialOptions{resolver: failingDNS})
	if err == nil || !strings.Contains(err.Error(), `DNS does not resolve "db.test"`) {
		t.Errorf("the join without DNS: %v", err)
	}
}
