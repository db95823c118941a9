package driver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestRenewedCredential proves that Driver.Open uses the present content of a credential file, and that the connections
// from before and after its replacement share their log index.
func TestRenewedCredential(t *testing.T) {
	authority, err := identity.NewAuthority(identity.Cluster{7})
	if err != nil {
		t.Fatal(err)
	}
	who, err := authority.NewIdentity(1)
	if err != nil {
		t.Fatal(err)
	}
	node, users := &tcpNode{id: 1, members: func() []*sqlpb.Member { return nil }}, make(chan string, 2)
	node.Endpoint, err = transport.Listen(transport.Config{Listen: "127.0.0.1:0", Identity: who, Incarnation: 1,
		OnSession: func(ctx context.Context, s *transport.Session) {
			users <- s.Principal.Name
			node.session(ctx, s)
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	file := filepath.Join(t.TempDir(), "app.pem")
	for i, user := range []string{"old", "new"} {
		content, err := authority.SignClient(user, identity.RoleWrite)
		if err := errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil {
			t.Fatal(err)
		}
		opened, err := new(Driver).Open(node.Addr().String() + "?cred=" + file)
		if err != nil {
			t.Fatal(err)
		}
		defer opened.Close()
		c := opened.(*sourceConn)
		if got := <-users; got != user || c.Index() != uint64(i) {
			t.Errorf("the connection of %s has the user %s and the index %d", user, got, c.Index())
		}
		c.connector.observeIndex(1)
	}
}
