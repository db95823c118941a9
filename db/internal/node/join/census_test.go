package join

import (
	"context"
	"net/netip"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// hostsFile gives each name one address.
type hostsFile struct {
	address.Network // only Lookup is used
	ips             map[string]string
}

func (h hostsFile) Lookup(_ context.Context, name string) ([]netip.Addr, error) {
	ip, err := netip.ParseAddr(h.ips[name])
	return []netip.Addr{ip}, err
}

func TestNamesOnLoopback(t *testing.T) {
	c := census{
		network: hostsFile{ips: map[string]string{"db1": "127.0.1.1", "alias": "127.0.1.1", "db2": "127.0.1.2"}},
		own:     new(joinpb.JoinAnswer),
		send: func(context.Context, string, *joinpb.JoinRequest) (*joinpb.JoinAnswer, error) {
			return &joinpb.JoinAnswer{Cluster: []byte{1}}, nil
		},
	}
	for self, want := range map[string]bool{
		"alias:4001": true, "192.0.2.1:4001": true, "public:4001": true,
		"db2:4001": false, "127.0.1.2:4001": false, "alias:4002": false,
	} {
		c.self = self
		if isOwn := c.ask(t.Context(), "db1:4001")[0].answer == c.own; isOwn != want {
			t.Errorf("%s takes db1:4001 for itself: %t", self, isOwn)
		}
	}
}
