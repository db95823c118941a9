package driver

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/confirm"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// fakeRound is the time in which a leader of a confirmingCluster confirms a read itself.
const fakeRound = 3 * time.Millisecond

// confirmingCluster is a fakeCluster whose nodes let clients confirm reads. Each node is 1 ms away. Its mutex guards
// the fields.
type confirmingCluster struct {
	*fakeCluster
	// terms contains the term of each node that is not in term 1, and frozen the nodes that answer no question.
	terms  map[uint64]uint64
	frozen map[uint64]bool
	// declines makes the leader ignore confirmers. unconfirmed replaces its unconfirmed answers unless it is nil.
	declines    bool
	unconfirmed func(s *fakeSession, id uint64)
	questions   int
}

func newConfirming(nodes int) *confirmingCluster {
	f := &confirmingCluster{fakeCluster: newFake(nodes), terms: map[uint64]uint64{}, frozen: map[uint64]bool{}}
	f.window = 1000 // a socket holds far more questions
	for _, n := range f.nodes {
		n.serve, n.distance = f.serve, time.Millisecond
	}
	return f
}

func (f *confirmingCluster) serve(s *fakeSession, frame *sqlpb.ClientFrame) {
	x, begin, node := frame.GetExecute(), frame.GetBegin(), s.node.id
	id, confirmers := max(x.GetId(), begin.GetId()), append(x.GetConfirmers(), begin.GetConfirmers()...)
	f.mu.Lock()
	leader, term, isFrozen, replace, quorum := f.leader, max(1, f.terms[node]), f.frozen[node], f.unconfirmed, 1
	for _, n := range f.nodes {
		if wire.HasConfirmer(confirmers, n.id, 100+n.id) && !f.declines {
			quorum++
		}
	}
	if frame.GetPing().GetAsksLeader() {
		f.questions++
	}
	f.mu.Unlock()
	switch {
	case frame.GetPing().GetAsksLeader():
		if !isFrozen {
			pong := &sqlpb.Pong{Id: frame.GetPing().Id, Leader: leader, Term: term, Incarnation: 100 + node}
			s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: pong}})
		}
		return
	case quorum > len(f.nodes)/2:
		warning := &sqlpb.Unconfirmed{Id: id, Term: term}
		s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Unconfirmed{Unconfirmed: warning}})
		if replace != nil {
			replace(s, id)
			return
		}
	case id != 0 && x.GetLevel() != sqlpb.Level_LEVEL_SESSION && !x.GetInTransaction():
		time.Sleep(fakeRound)
	}
	s.answer(frame)
}

// dials returns the number of attempts to connect to the nodes other than the first.
func (f *fakeCluster) dials() (count int) {
	f.set(func() {
		for _, n := range f.nodes[1:] {
			count += n.dials
		}
	})
	return count
}

// readTime returns the duration of a read.
func readTime(t *testing.T, c *Conn) time.Duration {
	t.Helper()
	begun := time.Now()
	run(t, c, "select 1")
	return time.Since(begun)
}

// readFor reads ten times a second for a time. It returns the duration of the last read, and of the longest one.
func readFor(t *testing.T, c *Conn, span time.Duration) (last, longest time.Duration) {
	t.Helper()
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		last = readTime(t, c)
		longest = max(longest, last)
	}
	return last, longest
}

// confirmed returns a session at the leader whose reads take one round trip.
func (f *confirmingCluster) confirmed(t *testing.T, config Config) *Conn {
	t.Helper()
	c := f.open(t, config)
	if last, _ := readFor(t, c, 3*time.Second); last != time.Millisecond {
		t.Fatalf("a read takes %v", last)
	}
	return c
}

// asked returns the followers that the last read has named.
func (f *confirmingCluster) asked() (nodes []uint64) {
	reads := f.nodes[0].executed()
	for _, n := range f.nodes {
		if wire.HasConfirmer(reads[len(reads)-1].Confirmers, n.id, 100+n.id) {
			nodes = append(nodes, n.id)
		}
	}
	return nodes
}

// Nothing learns from an answer that the followers do not confirm: not the caller, the session or its Connector.
func TestDroppedAnswerLeavesNoTrace(t *testing.T) {
	const index = 1000
	values := &sqlpb.SessionValues{ForeignKeys: true}
	rest := func(id uint64) *sqlpb.ServerFrame { return done(id, &sqlpb.Done{Index: index, SessionValues: values}) }
	for name, answer := range map[string]func(*fakeSession, uint64){
		"rows": func(s *fakeSession, id uint64) { s.send(columns(id, "old"), rowsFrame(id, []any{"old"}), rest(id)) },
		"several results": func(s *fakeSession, id uint64) {
			s.send(done(id, &sqlpb.Done{Index: index, More: true}), columns(id, "old"), rest(id))
		},
		"error": func(s *fakeSession, id uint64) {
			frame := failed(id, sqlpb.Class_CLASS_GONE, sqlpb.Retry_RETRY_NEVER, "old")
			frame.GetError().Index, frame.GetError().Seen, frame.GetError().SessionValues = index, index, values
			s.send(frame)
		},
		"endless": func(s *fakeSession, id uint64) {
			if s.recv().GetCancel().GetId() == id {
				s.send(failed(id, sqlpb.Class_CLASS_CANCELLED, sqlpb.Retry_RETRY_SAME, "old"))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newConfirming(5)
				c := f.confirmed(t, Config{})
				second := f.asked()[1]
				f.set(func() { f.terms[second], f.unconfirmed = 2, answer })
				rows, err := all(t.Context(), c, Request{SQL: "select 2"})
				if fmt.Sprint(rows) != "[[select 2]]" || err != nil || len(f.asked()) > 0 {
					t.Errorf("the read returns %v and %v, with the confirmers %v", rows, err, f.asked())
				}
				if c.Index() >= index || c.values != nil || len(f.nodes[0].hellos) != 1 {
					t.Errorf("index %d, values %v, stream %d", c.Index(), c.values, len(f.nodes[0].hellos))
				}
			})
		})
	}
}

// A read-only transaction begins in one round trip. If that is not confirmed, it takes another snapshot.
func TestDroppedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(3)
		c := f.confirmed(t, Config{})
		begun := time.Now()
		err := c.BeginTransaction(t.Context(), TxOptions{ReadOnly: true})
		if err != nil || time.Since(begun) >= fakeRound {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
		run(t, c, "rollback")
		f.set(func() {
			f.nodes[0].requests, f.terms[2], f.terms[3] = nil, 2, 2
			f.unconfirmed = func(s *fakeSession, id uint64) {
				s.send(done(id, &sqlpb.Done{Index: 1000, Transaction: sqlpb.Transaction_TRANSACTION_OPEN}))
			}
		})
		if err := c.BeginTransaction(t.Context(), TxOptions{ReadOnly: true}); err != nil || c.tx.Snapshot() != 6 {
			t.Errorf("%v with the snapshot %d", err, c.tx.Snapshot())
		}
		if got := f.nodes[0].requests; len(got) != 4 || got[2].GetRollback() == nil || c.Index() != 6 {
			t.Errorf("the node has received %v, and the session has index %d", got, c.Index())
		}
	})
}

// An answer to a question from before the read began confirms nothing, however late it is received.
func TestEarlierAnswerConfirmsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(3)
		c := f.confirmed(t, Config{})
		f.set(func() { f.declines = true })
		run(t, c, "select 1") // which does not receive the answer of its follower
		f.set(func() { f.declines, f.terms[2], f.terms[3] = false, 2, 2 })
		if run(t, c, "select 1"); len(f.asked()) > 0 {
			t.Error("the read was not repeated")
		}
	})
}

// A frozen follower confirms nothing, and delays one read. A read with a short deadline succeeds too. Then the other
// follower is asked.
func TestFrozenFollower(t *testing.T) {
	for _, deadline := range []time.Duration{time.Hour, 15 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			f := newConfirming(3)
			c := f.confirmed(t, Config{})
			frozen := f.nodes[f.asked()[0]-1]
			old := func(s *fakeSession, id uint64) {
				s.send(columns(id, "old"), rowsFrame(id, []any{"old"}), done(id, new(sqlpb.Done)))
			}
			f.set(func() { f.frozen[frozen.id], frozen.silent, f.unconfirmed = true, true, old })
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			begun := time.Now()
			// Two attempts, 20 ms and a round trip for the follower, the Cancel, and the round.
			const most = (2+21+1)*time.Millisecond + fakeRound
			rows, err := all(ctx, c, Request{SQL: "select 1"})
			if fmt.Sprint(rows) != "[[select 1]]" || err != nil || time.Since(begun) > most {
				t.Errorf("%v and %v after %v", rows, err, time.Since(begun))
			}
			f.set(func() { f.unconfirmed = nil })
			last, longest := readFor(t, c, time.Minute)
			if last != time.Millisecond || longest > time.Millisecond+fakeRound {
				t.Errorf("later reads take up to %v, and at last %v", longest, last)
			}
		})
	}
}

// Where no follower is of use, reads take as long as without confirmers, and the client dials rarely.
func TestUselessFollowers(t *testing.T) {
	for name, spoil := range map[string]func(*confirmingCluster, *fakeNode){
		"firewall":      func(_ *confirmingCluster, n *fakeNode) { n.hanging = true },
		"down":          func(_ *confirmingCluster, n *fakeNode) { n.down = true },
		"distant":       func(_ *confirmingCluster, n *fakeNode) { n.distance = 60 * time.Millisecond },
		"old followers": func(_ *confirmingCluster, n *fakeNode) { n.serve = nil },
		"old leader":    func(f *confirmingCluster, _ *fakeNode) { f.declines = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newConfirming(3)
				spoil(f, f.nodes[1])
				spoil(f, f.nodes[2])
				c := f.open(t, Config{})
				_, longest := readFor(t, c, 2*time.Minute)
				before := f.dials()
				readFor(t, c, 5*time.Minute)
				if dials := f.dials() - before; longest != time.Millisecond+fakeRound || dials > 2*5 {
					t.Errorf("reads take up to %v, and five minutes have %d dials", longest, dials)
				}
			})
		})
	}
}

// A follower that becomes slow is replaced, although it answers in time.
func TestSlowFollowerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(3)
		c := f.confirmed(t, Config{})
		slow := f.nodes[f.asked()[0]-1]
		f.set(func() { slow.distance = 15 * time.Millisecond })
		if last, _ := readFor(t, c, 10*time.Second); last != time.Millisecond {
			t.Errorf("a read takes %v", last)
		}
	})
}

// Only linearizable reads of a program that reads often cost a further session, which ends when they do.
func TestSessionAtFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(3)
		short := f.open(t, Config{})
		for range confirm.FewReads {
			run(t, short, "select 1")
		}
		for _, config := range []Config{{Level: LevelSession}, {Level: LevelStrong}, {NoDiscovery: true}} {
			readFor(t, f.open(t, config), 5*time.Second)
		}
		if f.dials() > 0 {
			t.Errorf("%d dials", f.dials())
		}
		open := func() (count int) {
			f.each(func(s *fakeSession) {
				if s.node.id != 1 && s.ctx.Err() == nil {
					count++
				}
			})
			return count
		}
		f.confirmed(t, Config{})
		inUse := open()
		if time.Sleep(3 * time.Minute); inUse != 1 || open() != 0 {
			t.Errorf("%d sessions at followers, and %d when the client is idle", inUse, open())
		}
	})
}

// The sessions of a pool share the questions, and all their reads are confirmed.
func TestPoolSharesFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, reads = 4, 100
		f := newConfirming(3)
		db := sql.OpenDB(f.confirmed(t, Config{}).connector)
		defer db.Close()
		db.SetMaxIdleConns(readers)
		f.set(func() { f.nodes[0].requests, f.questions, f.nodes[1].distance, f.nodes[2].distance = nil, 0, 0, 0 })
		dials := f.dials()
		var group sync.WaitGroup
		for range readers {
			group.Go(func() {
				for range reads {
					if err := db.QueryRow("select 1").Scan(new(string)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		group.Wait()
		executed := len(f.nodes[0].executed())
		f.set(func() {
			if executed != readers*reads || f.questions > executed || f.nodes[1].dials+f.nodes[2].dials != dials {
				t.Errorf("%d attempts, %d questions, and further dials", executed, f.questions)
			}
		})
	})
}

// A reader that has left a distant first address does not return to it because it leads.
func TestReaderStaysAtNearerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(3)
		f.nodes[0].distance, f.nodes[0].down = 60*time.Millisecond, true
		c := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}})
		f.set(func() { f.nodes[0].down = false })
		if readFor(t, c, time.Minute); c.Node() != 2 {
			t.Errorf("the session is at node %d", c.Node())
		}
	})
}

// A session that ends after a few reads dials once, however often its pool has read.
func TestShortSessionsDialOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sessions = 10 * confirm.FewReads
		f := newConfirming(3)
		connector := f.connector(t, Config{Addresses: []string{"n2:1", "n1:1"}})
		for range sessions {
			conn, err := connector.Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			readFor(t, conn, 300*time.Millisecond)
			conn.Close()
		}
		f.set(func() {
			if dials := f.nodes[0].dials; dials > 0 {
				t.Errorf("%d sessions have dialed the leader %d times", sessions, dials)
			}
		})
	})
}

// A session that reads at the default level follows a near leader, unless its user has chosen the nodes.
func TestReaderFollowsNearLeader(t *testing.T) {
	both := []string{"n2:1", "n1:1"}
	for name, c := range map[string]struct {
		config   Config
		distance time.Duration
		want     uint64
	}{
		"near":          {Config{Addresses: both}, time.Millisecond, 1},
		"distant":       {Config{Addresses: both}, 60 * time.Millisecond, 2},
		"one address":   {Config{Addresses: both[:1]}, time.Millisecond, 2},
		"target=any":    {Config{Addresses: both, Target: TargetAny}, time.Millisecond, 2},
		"level=session": {Config{Addresses: both, Level: LevelSession}, time.Millisecond, 2},
		"named level":   {Config{Addresses: both, Level: LevelLinearizable}, time.Millisecond, 2},
		"learner":       {Config{Addresses: both, Target: TargetLearner}, time.Millisecond, 4},
		"learner first": {Config{Addresses: []string{"n4:1", "n1:1"}}, time.Millisecond, 4},
		"learner last":  {Config{Addresses: append(both, "n4:1")}, time.Millisecond, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newConfirming(4)
				f.nodes[0].distance, f.nodes[3].learner = c.distance, true
				conn := f.open(t, c.config)
				readFor(t, conn, time.Minute)
				f.set(func() {
					if dials := f.nodes[0].dials; conn.Node() != c.want || dials > confirm.Measurements {
						t.Errorf("the session is at node %d, and has dialed the leader %d times", conn.Node(), dials)
					}
				})
			})
		})
	}
}

// A pooled reader returns to a learner at its first address after a restart. Only a transaction takes it to the leader.
func TestReaderReturnsToLearner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newConfirming(4)
		learner := f.nodes[3]
		learner.learner = true
		c := f.open(t, Config{Addresses: []string{"n4:1", "n1:1"}})
		expect := func(when string, want uint64) {
			t.Helper()
			if node := nodeAfterUse(t, c, 15*time.Second); node != want {
				t.Fatalf("%s, the session is at node %d, want %d", when, node, want)
			}
		}
		expect("after many reads", 4)
		learner.kill()
		expect("while the learner is down", 1)
		f.set(func() { learner.down = false })
		expect("after its restart", 4)
		run(t, c, "begin")
		run(t, c, "insert")
		run(t, c, "commit")
		expect("after a transaction", 1)
	})
}
