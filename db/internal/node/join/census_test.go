package join

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/transport"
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

// A node that is asked while it becomes a member counts as one, and not as silent.
func TestNodeBecomesMemberWhileAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := []error{transport.ErrLost, transport.ErrRefused}
		c := census{send: func(context.Context, string, *joinpb.JoinRequest) (*joinpb.JoinAnswer, error) {
			if len(failures) == 0 {
				return &joinpb.JoinAnswer{Cluster: []byte{1}}, nil
			}
			failure := failures[0]
			failures = failures[1:]
			return nil, failure
		}}
		if r := c.ask(t.Context(), "127.0.0.1:7400")[0]; !r.isMember() {
			t.Errorf("the reply is %+v", r)
		}
	})
}
