package db

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// mustChange executes a command about the cluster on its only node, and returns the index of the entry.
func mustChange(t *testing.T, n *Node, c *commandpb.Command) (index uint64) {
	t.Helper()
	failed := n.cluster.AtLeader(t.Context(), func(_ raft.ID, term raft.Term) *fault.Error {
		if failed := n.cluster.CatchUp(t.Context()); failed != nil {
			return failed
		}
		result, failed := fault.Succeeded(n.stores.Propose(t.Context(), term, c))
		if failed == nil {
			index = uint64(result.Index)
		}
		return failed
	})
	if failed != nil {
		t.Fatal(failed)
	}
	return index
}

// answerTo returns the database in the node's answer to a Hello, or the class and the message of its error.
func answerTo(t *testing.T, n *Node, who identity.Principal, hello *sqlpb.Hello) string {
	t.Helper()
	stream, err := n.sessions.OpenLocal(session.Local{Principal: who})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	hello.Version = cluster.ProtocolVersion
	answer := new(sqlpb.ServerFrame)
	err = cluster.SendAndFlush(stream, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: hello}})
	if err = cmp.Or(err, stream.Recv(answer)); err != nil {
		t.Fatal(err)
	}
	if refused := answer.GetError(); refused != nil {
		return fmt.Sprint(refused.Class, " ", refused.Message)
	}
	return fmt.Sprint(answer.GetWelcome().Database, " ", answer.GetWelcome().DatabaseId)
}

// Hello selects the database by its name, its id and the user. A bound user cannot tell other databases from wrong names.
func TestHelloSelectsDatabase(t *testing.T) {
	t.Parallel()
	n := openUnit(t)
	create := func(name string) uint64 {
		return mustChange(t, n, &commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: &commandpb.CreateDatabase{Name: name}}})
	}
	former := create("shop")
	mustChange(t, n, &commandpb.Command{Body: &commandpb.Command_DropDatabase{DropDatabase: &commandpb.DropDatabase{Id: former, Name: "shop"}}})
	shop, _ := create("shop"), create("blog")
	added := mustChange(t, n, &commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "clerk", Role: uint32(identity.RoleAdmin), Database: "shop"}}}})
	admin, clerk := identity.Principal{Name: "embedded", Role: identity.RoleAdmin}, identity.Principal{Name: "clerk", Issued: raft.Index(added)}
	const denied = `CLASS_DENIED access denied for clerk: the user may use only the database "shop"`
	for _, test := range []struct {
		who   identity.Principal
		hello *sqlpb.Hello
		want  string
	}{
		{admin, &sqlpb.Hello{}, "default 0"},
		{admin, &sqlpb.Hello{Database: "default", DatabaseId: new(uint64(0))}, "default 0"},
		{admin, &sqlpb.Hello{Database: "shop"}, fmt.Sprint("shop ", shop)},
		{admin, &sqlpb.Hello{Database: "shop", DatabaseId: &shop}, fmt.Sprint("shop ", shop)},
		{admin, &sqlpb.Hello{Database: "shop", DatabaseId: &former}, `CLASS_NO_DATABASE the database "shop" of this session was dropped`},
		{admin, &sqlpb.Hello{Database: "shpo"}, `CLASS_NO_DATABASE there is no database "shpo": did you mean "shop"?`},
		{admin, &sqlpb.Hello{Database: "Blog"}, `CLASS_NO_DATABASE there is no database "Blog": did you mean "blog"?`},
		{admin, &sqlpb.Hello{Database: "../../etc"}, "CLASS_NO_DATABASE there is no database \"../../etc\": `rsqld database list` shows the names"},
		{admin, &sqlpb.Hello{Database: strings.Repeat("x", 1000)}, "CLASS_NO_DATABASE there is no database \"" + strings.Repeat("x", 80) + "\": `rsqld database list` shows the names"},
		{clerk, &sqlpb.Hello{}, fmt.Sprint("shop ", shop)},
		{clerk, &sqlpb.Hello{DatabaseId: &former}, `CLASS_NO_DATABASE the database "shop" of this session was dropped`},
		{clerk, &sqlpb.Hello{Database: "blog"}, denied},
		{clerk, &sqlpb.Hello{Database: "blgo"}, denied},
		{clerk, &sqlpb.Hello{Database: "default"}, denied},
	} {
		if got := answerTo(t, n, test.who, test.hello); got != test.want {
			t.Errorf("%s, %.100v:\n got %s\nwant %s", test.who.Name, test.hello, got, test.want)
		}
	}
}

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
		if err := cluster.Greet(earlierNode{}, &sqlpb.Hello{Database: name}); (err == nil) != accepted {
			t.Errorf("database %q: %v", name, err)
		}
	}
}
