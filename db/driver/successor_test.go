package driver

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// welcoming is a stream that only opens a session.
type welcoming struct{ welcome *sqlpb.Welcome }

func (*welcoming) Send(proto.Message) error { return nil }
func (*welcoming) Flush() error             { return nil }
func (*welcoming) Close() error             { return nil }
func (*welcoming) Err() error               { return nil }

func (s *welcoming) Recv(m proto.Message) error {
	m.(*sqlpb.ServerFrame).Frame = &sqlpb.ServerFrame_Welcome{Welcome: s.welcome}
	return nil
}

func TestChoiceOfCluster(t *testing.T) {
	node := func(cluster, former string, leader uint64, members ...*sqlpb.Member) *sqlpb.Welcome {
		w := &sqlpb.Welcome{Node: 1, Session: []byte{1}, Cluster: []byte(cluster), Leader: leader, Members: members}
		for _, id := range []byte(former) {
			w.FormerClusters = append(w.FormerClusters, []byte{id})
		}
		return w
	}
	nodes := map[string]*sqlpb.Welcome{
		"old": node("a", "", 1), "new": node("b", "a", 1), "newest": node("c", "ab", 1), "back": node("a", "b", 1),
		"alone":   node("a", "", 0, &sqlpb.Member{Id: 2, Address: "new", Ready: new(false)}),
		"healthy": node("a", "", 1, &sqlpb.Member{Id: 2, Address: "off", Ready: new(true)}),
	}
	dial := func(ctx context.Context, address string) (Stream, error) {
		if address == "off" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return &welcoming{nodes[address]}, nil
	}
	for _, c := range []struct {
		addresses, want string
		delay           time.Duration
	}{
		{"old new", "new", 0}, {"new old", "new", 0}, {"old new newest", "newest", 0}, {"alone new", "new", 0},
		{"back new", "back", 0}, {"alone", "", 0}, {"healthy off", "healthy", 0}, {"old off", "old", Stagger},
	} {
		synctest.Test(t, func(t *testing.T) {
			addresses, began := strings.Fields(c.addresses), time.Now()
			connector := newConnector(Config{Addresses: addresses}, dial)
			connector.secret = []byte("token")
			defer connector.Close()
			g, err := connector.search(t.Context(), toConnect, addresses, resumption{})
			if err != nil && c.want == "" && strings.Contains(err.Error(), "replaced by cluster 62 at new") {
				return
			}
			if err != nil || g.address != c.want || time.Since(began) != c.delay {
				t.Errorf("%s: %+v, %v after %v", c.addresses, g, err, time.Since(began))
			}
		})
	}
}
