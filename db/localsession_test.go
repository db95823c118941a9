package db

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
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
		Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "clerk", Role: uint32(identity.RoleAdmin.Stored()), Database: "shop"}}}})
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

// slowLimits keeps the first request of a session from ending: it blocks when the request releases its memory.
type slowLimits struct {
	first           sync.Mutex
	reached, resume chan struct{}
}

func (*slowLimits) Bind(string) {}

func (*slowLimits) Admit(string, bool) error        { return nil }
func (*slowLimits) LoginFails() error               { return nil }
func (*slowLimits) LoginSucceeds()                  {}
func (*slowLimits) SetHoldsLock(bool)               {}
func (*slowLimits) FrameBytes() int                 { return 0 }
func (*slowLimits) Hold(context.Context, int) error { return nil }

func (l *slowLimits) Free(int) {
	if l.first.TryLock() {
		close(l.reached)
		<-l.resume
	}
}

// slowSession is the client of a session whose Begin, request 1, runs until resume is called.
type slowSession struct {
	*testing.T
	stream driver.Stream
	resume func()
}

func beginSlowly(t *testing.T, n *Node) slowSession {
	limits := &slowLimits{reached: make(chan struct{}), resume: make(chan struct{})}
	who := identity.Principal{Name: localClient, Role: identity.RoleAdmin}
	stream, err := n.sessions.OpenLocal(session.Local{Limits: limits, Principal: who})
	if err != nil {
		t.Fatal(err)
	}
	s := slowSession{t, stream, sync.OnceFunc(func() { close(limits.resume) })}
	t.Cleanup(func() { s.resume(); stream.Close() })
	s.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: &sqlpb.Hello{Version: cluster.ProtocolVersion}}})
	if frame := s.next(); frame.GetWelcome() == nil {
		t.Fatalf("the answer to hello is %v", frame)
	}
	s.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: &sqlpb.Begin{Id: 1}}})
	<-limits.reached
	return s
}

func (s slowSession) send(frame *sqlpb.ClientFrame) {
	s.Helper()
	if err := s.stream.Send(frame); err != nil {
		s.Fatal(err)
	}
	if err := s.stream.Flush(); err != nil {
		s.Fatal(err)
	}
}

func (s slowSession) execute(id uint64, sql string) {
	s.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{
		Id: id, InTransaction: true, Statements: []*sqlpb.Statement{{Sql: sql}}}}})
}

// next returns the next frame that is not a Moved.
func (s slowSession) next() *sqlpb.ServerFrame {
	s.Helper()
	for {
		frame := new(sqlpb.ServerFrame)
		if err := s.stream.Recv(frame); err != nil {
			s.Fatal(err)
		}
		if frame.GetMoved() == nil {
			return frame
		}
	}
}

// finishBegin lets the Begin end after the node has read all frames.
func (s slowSession) finishBegin() {
	s.Helper()
	s.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: &sqlpb.Ping{Id: 9}}})
	if frame := s.next(); frame.GetPong().GetId() != 9 {
		s.Fatalf("the answer to a ping during Begin is %v", frame)
	}
	s.resume()
	if frame := s.next(); frame.GetDone().GetId() != 1 {
		s.Fatalf("the answer to Begin is %v", frame)
	}
}

// One request may arrive while Begin runs, however long that takes. It waits, and can be cancelled meanwhile.
func TestSlowBegin(t *testing.T) {
	n := openUnit(t)
	t.Run("statement", func(t *testing.T) {
		s := beginSlowly(t, n)
		s.execute(2, "create table t(a)")
		s.finishBegin()
		if frame := s.next(); frame.GetDone().GetId() != 2 || frame.GetDone().Transaction != sqlpb.Transaction_TRANSACTION_OPEN {
			t.Errorf("the answer to the statement is %v", frame)
		}
	})
	t.Run("cancelled statement", func(t *testing.T) {
		s := beginSlowly(t, n)
		s.execute(2, "create table u as with recursive c(x) as (select 1 union all select x from c) select count(*) from c")
		s.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Cancel{Cancel: &sqlpb.Cancel{Id: 2}}})
		s.finishBegin()
		if frame := s.next(); frame.GetError().GetId() != 2 || frame.GetError().Class != sqlpb.Class_CLASS_CANCELLED {
			t.Errorf("the answer to the statement is %v", frame)
		}
	})
}
