package driver

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestMovesWhenNodeIsAway proves that a session whose node stopped executes its next request on another node with the
// same session id, and that Node and NodeName show the change.
func TestMovesWhenNodeIsAway(t *testing.T) {
	f := newFake(3)
	c := f.open(t, Config{})
	run(t, c, "insert")
	if c.Node() != 1 || c.NodeName() != "n1" || c.Address() != "n1:1" || !c.Leads() || c.Product() != "rsqld test" || !c.Connected() {
		t.Errorf("at node %d %q %q, leads %v", c.Node(), c.NodeName(), c.Address(), c.Leads())
	}
	f.nodes[0].kill()
	if c.Connected() {
		t.Error("connected to a dead node")
	}
	run(t, c, "insert")
	if c.Node() != 2 || c.NodeName() != "n2" || c.Leads() || !c.Connected() {
		t.Errorf("now at node %d %q, leads %v", c.Node(), c.NodeName(), c.Leads())
	}
	if first, second := f.nodes[0].executed(), f.nodes[1].executed(); len(first) != 1 || len(second) != 1 || second[0].Seq != 2 {
		t.Errorf("n1 got %v, n2 got %v", first, second)
	}
	if a, b := f.nodes[0].hellos[0].Session, f.nodes[1].hellos[0].Session; len(a) != 0 || string(b) != "session n1:1/1  " {
		t.Errorf("session %q, then %q", a, b)
	}
}

// TestFirstAddressIsSilent proves that an address that does not answer delays a session by Stagger, and that a node
// that is connected but opens no session delays it by GreetTimeout.
func TestFirstAddressIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		f.nodes[0].hanging = true
		begun := time.Now()
		c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
		if took := time.Since(begun); c.Node() != 2 || took != Stagger {
			t.Errorf("at node %d after %v, want n2 after %v", c.Node(), took, Stagger)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		f := newFake(2)
		f.nodes[0].silent = true
		begun := time.Now()
		c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
		if took := time.Since(begun); c.Node() != 2 || took != GreetTimeout {
			t.Errorf("at node %d after %v, want n2 after %v", c.Node(), took, GreetTimeout)
		}
	})
}

// TestUnreachable proves that the error contains the reason for each address, and that it is returned within
// ConnectTimeout.
func TestUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		f.nodes[0].down, f.nodes[1].hanging = true, true
		begun := time.Now()
		_, err := f.connector(t, Config{Addresses: []string{"n1", "n2:1", "n1:1"}}).Open(t.Context())
		if !errors.Is(err, ErrUnreachable) || !errors.Is(err, errDown) {
			t.Fatalf("got %v", err)
		}
		for _, want := range []string{"n1:1: no route to host", "n1:4001: no such host", "n2:1: context deadline exceeded"} {
			if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%q does not contain %q on one line", err, want)
			}
		}
		if took := time.Since(begun); took > ConnectTimeout {
			t.Errorf("took %v", took)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		f := newFake(1)
		f.nodes[0].hanging = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		if _, err := f.connector(t, Config{}).Open(ctx); !errors.Is(err, ErrUnreachable) || !errors.Is(err, context.DeadlineExceeded) || time.Since(begun) != time.Second {
			t.Errorf("with a deadline: %v after %v", err, time.Since(begun))
		}
	})
}

// TestRefusedHello proves that the caller gets the reason why a node opened no session.
func TestRefusedHello(t *testing.T) {
	f := newFake(1)
	f.nodes[0].refusal = failed(0, sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, "bob was locked out")
	_, err := f.connector(t, Config{}).Open(t.Context())
	if !errors.Is(err, ErrDenied) || !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "bob was locked out") {
		t.Errorf("got %v", err)
	}
}

// TestConnectorClose proves that Close ends the sessions of a Connector, and that it opens no others.
func TestConnectorClose(t *testing.T) {
	f := newFake(1)
	connector := f.connector(t, Config{})
	c, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	run(t, c, "select 1")
	if err := connector.Close(); err != nil {
		t.Fatal(err)
	}
	if c.Connected() {
		t.Error("the session has not ended")
	}
	if _, err := connector.Open(t.Context()); !errors.Is(err, ErrClosed) || f.nodes[0].dials != 1 {
		t.Errorf("after Close: %v, and %d connections", err, f.nodes[0].dials)
	}
}

// TestTarget proves that a session uses the kind of node that its target prefers, and stays at its node if there is
// none.
func TestTarget(t *testing.T) {
	f := newFake(3)
	f.nodes[2].learner = true
	f.leader = 2
	tests := []struct {
		target Target
		want   uint64
	}{{TargetAny, 1}, {TargetLeader, 2}, {TargetLearner, 3}}
	for _, test := range tests {
		if c := f.open(t, Config{Target: test.target}); c.Node() != test.want {
			t.Errorf("target %s: at node %d, want %d", test.target, c.Node(), test.want)
		}
	}
	f.nodes[1].kill()
	if c := f.open(t, Config{Target: TargetLeader}); c.Node() != 1 {
		t.Errorf("with a dead leader: at node %d, want 1", c.Node())
	}
}

// TestFollowsLeader proves that a session with TargetLeader moves to a new leader before its next request, and that one
// with TargetAny does not move.
func TestFollowsLeader(t *testing.T) {
	for target, want := range map[Target]uint64{TargetLeader: 3, TargetAny: 1} {
		f := newFake(3)
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			f.set(func() { f.leader = 3 })
			s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Moved{Moved: &sqlpb.Moved{Leader: 3, Members: f.members()}}})
			s.answer(frame)
		}
		c := f.open(t, Config{Target: target})
		run(t, c, "insert")
		run(t, c, "insert")
		if c.Node() != want || c.Leader() != 3 {
			t.Errorf("target %s: at node %d, want %d; leader %d", target, c.Node(), want, c.Leader())
		}
	}
}

// TestLeaderOutOfReach proves that a session stays at its node if it cannot reach the leader, and that it tries only
// once.
func TestLeaderOutOfReach(t *testing.T) {
	f := newFake(3)
	c := f.open(t, Config{Target: TargetLeader})
	f.nodes[2].kill()
	f.set(func() {
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Moved{Moved: &sqlpb.Moved{Leader: 3, Members: f.members()}}})
			s.answer(frame)
		}
	})
	for range 3 {
		run(t, c, "insert")
	}
	if c.Node() != 1 || f.nodes[2].dials != 1 || len(f.nodes[0].executed()) != 3 {
		t.Errorf("at node %d after %d attempts to reach n3", c.Node(), f.nodes[2].dials)
	}
}

// TestForgottenSession proves that a session that was idle for half of its lifetime gets a new id, and that its write
// numbers continue.
func TestForgottenSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(1)
		c := f.open(t, Config{})
		run(t, c, "insert")
		run(t, c, "insert")
		<-time.After(SessionLifetime/2 - time.Second)
		run(t, c, "insert")
		<-time.After(SessionLifetime/2 + time.Second)
		run(t, c, "insert")
		var got []uint64
		for _, x := range f.nodes[0].executed() {
			got = append(got, x.Seq)
		}
		if want := []uint64{1, 2, 3, 4}; !slices.Equal(got, want) {
			t.Errorf("write numbers %v, want %v", got, want)
		}
		if hellos := f.nodes[0].hellos; len(hellos) != 2 || len(hellos[1].Session) != 0 {
			t.Errorf("hellos %v, want two without a session", hellos)
		}
	})
}

// TestElapsed proves that the clock that advanced further determines the age of a session: the monotonic clock stops
// while a machine is suspended, and a wall clock can be set back.
func TestElapsed(t *testing.T) {
	then := time.Now()
	suspended := then.Round(0).Add(2 * time.Hour) // has no monotonic reading
	if got := elapsed(then, suspended); got != 2*time.Hour {
		t.Errorf("after a suspend: %v", got)
	}
	if got := elapsed(then, then.Add(time.Hour)); got != time.Hour {
		t.Errorf("after an hour: %v", got)
	}
}

// TestSessionIsRenewed proves that a request that was sent once and refused because its session has expired is repeated
// immediately in a new session. If an earlier attempt may have been executed, its outcome stays unknown and it is not
// repeated.
func TestSessionIsRenewed(t *testing.T) {
	expired := func(id uint64) *sqlpb.ServerFrame {
		return failed(id, sqlpb.Class_CLASS_SESSION, sqlpb.Retry_RETRY_SAME, "expired")
	}
	synctest.Test(t, func(t *testing.T) {
		f := newFake(1)
		c := f.open(t, Config{})
		session := string(c.session)
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			if len(f.nodes[0].hellos) == 1 {
				s.send(expired(frame.GetExecute().Id))
				return
			}
			s.answer(frame)
		}
		begun := time.Now()
		run(t, c, "insert")
		if took := time.Since(begun); took != 0 || string(c.session) == session || len(f.nodes[0].executed()) != 2 {
			t.Errorf("answered after %v and %d attempts", took, len(f.nodes[0].executed()))
		}
	})
	synctest.Test(t, func(t *testing.T) {
		f := newFake(2)
		c := f.open(t, Config{})
		f.nodes[0].serve = func(s *fakeSession, _ *sqlpb.ClientFrame) { s.node.kill() }
		f.nodes[1].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) { s.send(expired(frame.GetExecute().Id)) }
		if _, err := c.Execute(t.Context(), Request{SQL: "insert"}); !errors.Is(err, ErrOutcomeUnknown) || len(f.nodes[1].executed()) != 1 {
			t.Errorf("%v after %d attempts at the second node", err, len(f.nodes[1].executed()))
		}
		f.set(func() { f.nodes[1].serve = nil })
		run(t, c, "insert")
		if hellos := f.nodes[1].hellos; len(hellos) != 2 || len(hellos[1].Session) != 0 {
			t.Errorf("the next write is sent in the old session: %v", hellos)
		}
	})
}

// TestPing proves that a ping finds another node if the session's node has stopped, and returns the reason if all have
// stopped.
func TestPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(2)
		c := f.open(t, Config{})
		if err := c.Ping(t.Context()); err != nil || c.Node() != 1 {
			t.Errorf("ping: %v at node %d", err, c.Node())
		}
		f.nodes[0].kill()
		if err := c.Ping(t.Context()); err != nil || c.Node() != 2 {
			t.Errorf("after a loss: %v at node %d", err, c.Node())
		}
		f.nodes[1].kill()
		if err := c.Ping(t.Context()); !errors.Is(err, ErrUnreachable) {
			t.Errorf("after all losses: %v", err)
		}
		f.set(func() {
			f.nodes[0].down = false
			f.nodes[0].serve = func(*fakeSession, *sqlpb.ClientFrame) {}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if err := c.Ping(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without an answer: %v", err)
		}
	})
}

// TestClosed proves that requests on a closed session and a closed Connector return ErrClosed.
func TestClosed(t *testing.T) {
	f := newFake(1)
	connector := f.connector(t, Config{})
	c, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	results, err := c.Execute(t.Context(), Request{SQL: "select 1"})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := c.Close(); err != nil {
			t.Errorf("closing: %v", err)
		}
	}
	if results.NextResult() || !errors.Is(results.Err(), ErrClosed) {
		t.Errorf("results of a closed session: %v", results.Err())
	}
	if _, err := c.Execute(t.Context(), Request{SQL: "select 1"}); !errors.Is(err, ErrClosed) {
		t.Errorf("a closed session: %v", err)
	}
	if err := c.Ping(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("pinging a closed session: %v", err)
	}
	if err := connector.Close(); err != nil {
		t.Error(err)
	}
	if _, err := connector.Open(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("a closed connector: %v", err)
	}
}
