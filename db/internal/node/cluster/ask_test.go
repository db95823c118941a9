package cluster

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// earlierNode is a session at a node that knows no named databases.
type earlierNode struct{}

func (earlierNode) Send(proto.Message) error { return nil }

func (earlierNode) Flush() error { return nil }

func (earlierNode) Recv(m proto.Message) error {
	m.(*sqlpb.ServerFrame).Frame = &sqlpb.ServerFrame_Welcome{Welcome: &sqlpb.Welcome{}}
	return nil
}

// A leader that ignores the name in Hello gets no request for a named database, which it would execute in default.
func TestRelayNeedsNameInWelcome(t *testing.T) {
	for name, accepted := range map[string]bool{"": true, "default": true, "shop": false} {
		if err := Greet(earlierNode{}, &sqlpb.Hello{Database: name}); (err == nil) != accepted {
			t.Errorf("database %q: %v", name, err)
		}
	}
}
