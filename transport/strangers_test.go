package transport

import (
	"context"
	"net"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// A network is a single IPv4 address or the /64 of an IPv6 address.
func TestNetworkOf(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1:5": "10.0.0.1/32", "[::ffff:10.0.0.1]:5": "10.0.0.1/32", "[2001:db8:1:2:3:4:5:6]:7": "2001:db8:1:2::/64", "[fe80::1%1]:7": "fe80::/64",
	} {
		address, err := net.ResolveUDPAddr("udp", text)
		if err != nil {
			t.Fatal(err)
		}
		if got := networkOf(address).String(); got != want {
			t.Errorf("%s is of %s, want %s", text, got, want)
		}
	}
	if networkOf(name("x")).IsValid() {
		t.Error("a name is a network")
	}
}

// Silent connections of joining nodes do not block others.
func TestSilentStrangers(t *testing.T) {
	r := newRealm(t)
	token := identity.NewToken(r.authority.Certificate)
	n := r.start(1, serving(echo), joining(func(context.Context, *joinpb.JoinRequest, []byte) *joinpb.JoinAnswer {
		return &joinpb.JoinAnswer{Node: 2}
	}),
		func(c *Config) { c.Limits.Strangers, c.Limits.Joins = 4, 2 })
	var silent []*quic.Conn
	for range 3 {
		for range 2 {
			config := token.TLS()
			config.VerifyConnection = nil
			conn, err := quic.DialAddr(timeout(t), n.address(), config, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.CloseWithError(0, "")
			silent = append(silent, conn)
		}
		if _, err := Join(timeout(t), n.address(), token, newJoin(), DialOptions{}); err != nil {
			t.Errorf("joining beside %d silent ones: %v", len(silent), err)
		}
	}
	awaitValue(t, "the oldest silent connection to lose its place", silent[0].Context().Done())
	await(t, "the silent to be ended", func() bool { return n.strangers.count() == 0 })
}

func (s *strangers) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list)
}
