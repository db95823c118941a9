package driver

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// refuses returns a fakeNode.serve that refuses all statements and commands.
func refuses(class sqlpb.Class) func(*fakeSession, *sqlpb.ClientFrame) {
	return func(s *fakeSession, frame *sqlpb.ClientFrame) {
		if id := max(frame.GetExecute().GetId(), frame.GetControl().GetId()); id != 0 {
			refusal := failed(id, class, sqlpb.Retry_RETRY_SAME, "refused")
			refusal.GetError().Transaction = s.tx
			s.send(refusal)
		} else {
			s.answer(frame)
		}
	}
}

// TestFailover proves that a refused request is repeated unchanged at another node, and that new sessions avoid the first one until
// a probe has succeeded.
func TestFailover(t *testing.T) {
	for _, class := range []sqlpb.Class{sqlpb.Class_CLASS_STALE, sqlpb.Class_CLASS_NO_QUORUM} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(3)
			f.nodes[0].serve = refuses(class)
			c := f.open(t, Config{})
			run(t, c, "insert")
			if got := f.nodes[1].executed(); len(got) != 1 || got[0].Seq != 1 || string(f.nodes[1].hellos[0].Session) != "session n1:1/1  " {
				t.Errorf("%v: n2 got %v", class, got)
			}
			for _, want := range []uint64{2, 2, 1} { // the second one starts the probe
				if other, err := c.connector.Open(t.Context()); err != nil || other.Node() != want {
					t.Errorf("%v: a new session is at node %d, want %d: %v", class, other.Node(), want, err)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// TestFailoverInTransaction proves that a transaction moves with its first statement, and with no later one.
func TestFailoverInTransaction(t *testing.T) {
	f := newFake(3)
	f.nodes[0].serve = refuses(sqlpb.Class_CLASS_NO_QUORUM)
	c := f.open(t, Config{})
	run(t, c, "begin")
	run(t, c, "insert")
	if got := f.nodes[1].executed(); c.Transaction() != TxOpen || len(got) != 1 || !got[0].InTransaction {
		t.Fatalf("n2 got %v, and the transaction is %v", got, c.Transaction())
	}
	f.set(func() { f.nodes[1].serve = refuses(sqlpb.Class_CLASS_NO_QUORUM) })
	if _, err := c.Execute(t.Context(), Request{SQL: "insert"}); !errors.Is(err, ErrNoQuorum) || c.Node() != 2 {
		t.Errorf("the second statement: %v at node %d", err, c.Node())
	}
}

// TestControlLeavesLearner proves that a command which a learner denies is repeated once at a voter, also one that belongs to its node.
func TestControlLeavesLearner(t *testing.T) {
	for _, verb := range []string{"status", "upload"} {
		for _, voter := range []sqlpb.Class{sqlpb.Class_CLASS_DENIED, sqlpb.Class_CLASS_STALE} {
			f := newFake(3)
			f.nodes[2].learner = true
			var asked []int
			for i, class := range []sqlpb.Class{voter, voter, sqlpb.Class_CLASS_DENIED} {
				f.nodes[i].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
					if frame.GetControl().GetVerb() == verb {
						f.set(func() { asked = append(asked, i) })
					}
					refuses(class)(s, frame)
				}
			}
			c := f.open(t, Config{Target: TargetLearner})
			if _, err := c.Control(t.Context(), verb); err == nil || len(asked) != 2 || asked[0] != 2 || asked[1] == 2 {
				t.Errorf("%s, %v: %v after asking the nodes %v", verb, voter, err, asked)
			}
		}
	}
}

// TestSilentLearner proves that only the first session waits for a learner that does not answer.
func TestSilentLearner(t *testing.T) {
	for _, hanging := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(4)
			learner := f.nodes[3]
			learner.learner, learner.silent, learner.hanging = true, true, hanging
			connector := f.open(t, Config{Target: TargetLearner}).connector
			for range 20 {
				begun := time.Now()
				if _, err := connector.Open(t.Context()); err != nil || time.Since(begun) != 0 {
					t.Fatalf("%v after %v", err, time.Since(begun))
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// TestUnreachableMembers proves that no request of a client behind NAT waits for an advertised address, and that an idle Connector
// does not probe.
func TestUnreachableMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		f.nodes[1].hanging, f.nodes[2].hanging = true, true
		connector := f.connector(t, Config{Spread: true})
		for range 20 {
			begun := time.Now()
			c, err := connector.Open(t.Context())
			if err == nil {
				err = c.ResetSession(t.Context())
			}
			if err != nil || time.Since(begun) != 0 {
				t.Fatalf("%v after %v", err, time.Since(begun))
			}
			time.Sleep(time.Second)
		}
		var before, after int
		f.set(func() { before = f.nodes[1].dials })
		time.Sleep(time.Hour)
		if f.set(func() { after = f.nodes[1].dials }); before < 2 || before > 4 || after != before {
			t.Errorf("%d probes in 20 s, and %d after an idle hour", before, after)
		}
	})
}

// TestReturnToFirstAddress proves that a pooled session returns to its node some seconds after a failure, and later
// after each further one.
func TestReturnToFirstAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		c, home := f.open(t, Config{Addresses: []string{"n3:1"}}), f.nodes[2]
		idle, err := c.connector.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		use := func() {
			time.Sleep(100 * time.Millisecond)
			if err := c.ResetSession(t.Context()); err != nil {
				t.Fatal(err)
			}
			run(t, c, "select 1")
		}
		for _, test := range []struct{ calm, trial time.Duration }{
			{0, 5 * time.Second}, {0, time.Minute}, {time.Minute, 5 * time.Minute}, {20 * time.Minute, 5 * time.Second},
		} {
			time.Sleep(test.calm)
			home.kill()
			use()
			f.set(func() { home.down = false })
			begun := time.Now()
			for c.Node() != home.id && time.Since(begun) < 2*test.trial {
				use()
			}
			if took := time.Since(begun); took < test.trial || took > test.trial+2*time.Second {
				t.Fatalf("it returns after %v, want about %v", took, test.trial)
			}
			if run(t, idle, "select 1"); idle.Node() != home.id {
				t.Fatalf("a session that has slept through the failure moves to node %d", idle.Node())
			}
		}

		// A session that its node has sent to a voter would otherwise move twice for each write.
		f.set(func() { home.serve = refuses(sqlpb.Class_CLASS_DENIED) })
		for range 100 {
			use()
		}
		f.set(func() {
			if n := len(f.nodes[0].hellos); n != 5 {
				t.Errorf("the session has moved to the leader %d times, want 5", n)
			}
		})
	})
}

// nodeAfterUse takes a session from its pool for a read, again and again for a time, and returns its last node.
func nodeAfterUse(t *testing.T, c *Conn, span time.Duration) uint64 {
	t.Helper()
	for begun := time.Now(); time.Since(begun) < span; time.Sleep(100 * time.Millisecond) {
		if err := c.ResetSession(t.Context()); err != nil {
			t.Fatal(err)
		}
		run(t, c, "select 1")
	}
	return c.Node()
}

// TestNoReturnToDistantAddress proves that a pooled session stays at the node that has overtaken the first address.
func TestNoReturnToDistantAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		f.nodes[0].dialTime = Stagger + 70*time.Millisecond
		c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
		if node := nodeAfterUse(t, c, 10*time.Minute); node != 2 {
			t.Errorf("the session has moved to node %d", node)
		}
	})
}

// An address that was slow when the pool began may only have been busy.
func TestReturnToAddressThatWasSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		home := f.nodes[0]
		home.dialTime = 2 * Stagger
		c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
		if nodeAfterUse(t, c, 15*time.Second) == home.id {
			t.Fatal("the session has moved to the slow address")
		}
		f.set(func() { home.dialTime = 0 })
		if node := nodeAfterUse(t, c, time.Minute); node != home.id {
			t.Errorf("the session stays at node %d", node)
		}
	})
}

// TestReturnToNearAddress proves that a pooled session returns to the first address if a new session would begin there.
func TestReturnToNearAddress(t *testing.T) {
	for name, dial := range map[string]struct{ before, after, others time.Duration }{
		"it is farther than the others": {Stagger / 2, Stagger / 2, 0},
		"all nodes are distant":         {2 * Stagger, 2 * Stagger, 2 * Stagger},
		"it answers its probes slowly":  {0, 2 * Stagger, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(3)
			home := f.nodes[0]
			home.dialTime = dial.before
			for _, other := range f.nodes[1:] {
				other.dialTime = dial.others
			}
			c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
			home.kill()
			if nodeAfterUse(t, c, time.Second) == home.id {
				t.Fatalf("%s: the session has not left", name)
			}
			f.set(func() {
				home.down = false
				home.dialTime = dial.after
			})
			if node := nodeAfterUse(t, c, 15*time.Second); node != home.id {
				t.Errorf("%s: the session stays at node %d", name, node)
			}
		})
	}
}

// TestReturnAfterMissedDeadline proves that a session stays away for minutes from a node whose pause has cost it an
// error. A short deadline that is met does not delay the return.
func TestReturnAfterMissedDeadline(t *testing.T) {
	for pauses, trial := range map[bool]time.Duration{true: 5 * time.Minute, false: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(3)
			c, home := f.open(t, Config{Addresses: []string{"n3:1"}}), f.nodes[2]
			use := func() error {
				time.Sleep(100 * time.Millisecond)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				if err := c.ResetSession(ctx); err != nil {
					return err
				}
				_, err := c.ExecContext(ctx, "select 1", nil)
				return err
			}
			if pauses {
				f.set(func() { home.serve = func(*fakeSession, *sqlpb.ClientFrame) {} })
			} else {
				home.kill()
			}
			if err := use(); errors.Is(err, context.DeadlineExceeded) != pauses {
				t.Fatalf("the node pauses: %t, and the request returns %v", pauses, err)
			}
			run(t, c, "select 1")
			f.set(func() { home.serve, home.down = nil, false })
			begun := time.Now()
			for c.Node() != home.id && time.Since(begun) < 2*trial {
				if err := use(); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(begun); took < trial || took > trial+2*time.Second {
				t.Errorf("it returns after %v, want about %v", took, trial)
			}
		})
	}
}
