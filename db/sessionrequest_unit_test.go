package db

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// slowLimits keeps the first request of a session from ending: it blocks when the request releases its memory.
type slowLimits struct {
	first           sync.Mutex
	reached, resume chan struct{}
}

func (*slowLimits) Bind(string) {}

func (*slowLimits) Admit(string, bool) error        { return nil }
func (*slowLimits) LoginFails() error               { return nil }
func (*slowLimits) LoginSucceeds()                  {}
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
	t.Run("two statements", func(t *testing.T) {
		s := beginSlowly(t, n)
		s.execute(2, "select 1")
		s.execute(3, "select 2")
		if frame := s.next(); !strings.Contains(frame.GetError().GetMessage(), "request 3 arrived while request 1 runs") {
			t.Errorf("the answer is %v", frame)
		}
	})
}
