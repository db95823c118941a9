package replica_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
)

// A single voter becomes leader in less than an election timeout.
func TestSingleVoterLeadsAtOnce(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		start := time.Now()
		m := c.leader()
		if took := time.Since(start); took >= 100*time.Millisecond {
			t.Errorf("led after %v", took)
		}
		applied := c.propose(m, "a")
		if got := m.Applied(); got < applied.ID.Index {
			t.Errorf("Propose returned %v, but only %d is applied", applied.ID, got)
		}
	})
}

// Three voters elect one leader. All nodes apply all proposals in the same order, and Propose returns the result of its
// command.
func TestProposalsAreAppliedEverywhereInOneOrder(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		const proposers, each = 20, 10
		var done sync.WaitGroup
		for p := range proposers {
			done.Go(func() {
				for i := range each {
					applied, err := m.Propose(t.Context(), 0, []byte(command(p*each+i)))
					if err != nil {
						t.Error(err)
					} else if got := applied.Result.(receipt).command; got != command(p*each+i) {
						t.Errorf("got the result of %q for %q", got, command(p*each+i))
					}
				}
			})
		}
		done.Wait()
		content := c.converged()
		if len(content) != proposers*each {
			t.Fatalf("%d commands are applied, want %d", len(content), proposers*each)
		}
		slices.Sort(content)
		if len(slices.Compact(content)) != proposers*each {
			t.Error("a command was applied twice")
		}
	})
}

// A cluster that starts, writes and stops logs nothing above INFO. It logs the election of the leader.
func TestNormalOperationLogsNoWarnings(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		c.pass(10 * T)
		for _, m := range c.members {
			c.stop(m)
			if m.logs.alarming() {
				t.Errorf("log of %d:\n%v", m.id, m.logs)
			}
		}
		if log := m.logs.String(); !strings.Contains(log, "role=leader") || !strings.Contains(log, "node=") {
			t.Errorf("the election is not in the leader's log:\n%s", log)
		}
	})
}

// When the leader stops, another node becomes leader and has all acknowledged commands.
func TestFailoverKeepsWhatWasAcknowledged(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		first := c.leader()
		c.propose(first, "before")
		c.stop(first)
		start := time.Now()
		second := c.leader()
		if took := time.Since(start); took > 4*T {
			t.Errorf("failover took %v", took)
		}
		c.propose(second, "after")
		c.start(first.id)
		if got := c.converged(); !slices.Equal(got, []string{"before", "after"}) {
			t.Errorf("got %q", got)
		}
	})
}

// A cluster continues after all nodes were stopped. A state machine that lost its content receives all entries again.
func TestRestartReplays(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		for i := range 50 {
			c.propose(c.leader(), command(i))
		}
		content := c.converged()
		for _, m := range c.members {
			c.stop(m)
		}
		c.members[2].machine.forget()
		for id, m := range c.members {
			c.start(id)
			if got := m.Applied(); id != 2 && int(got) < len(content) {
				t.Errorf("%d starts with applied index %d", id, got)
			}
		}
		c.leader()
		if got := c.converged(); !slices.Equal(got, content) {
			t.Errorf("got %q, want %q", got, content)
		}
		c.propose(c.leader(), "one more")
	})
}

// A state machine receives at most MaxBatchEntries entries at a time.
func TestBatchesAreBounded(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		for i := range 100 {
			c.propose(c.leader(), command(i))
		}
		m := c.members[1]
		c.stop(m)
		m.machine.forget()
		c.start(1, func(config *replica.Config) { config.Limits.MaxBatchEntries = 7 })
		if got := c.converged(); len(got) != 100 || m.machine.largest != 7 {
			t.Errorf("applied %d entries, at most %d at once; want 100 and 7", len(got), m.machine.largest)
		}
	})
}

// The leader applies each entry immediately. A follower whose clients do not wait applies several at once, but never falls
// far behind.
func TestFollowersCollectEntries(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		follower := c.others(m)[0]
		const proposals = 1000
		for i := range proposals {
			index := c.propose(m, command(i)).ID.Index // this takes no virtual time
			synctest.Wait()
			if behind := index - follower.Applied(); behind > 300 {
				t.Fatalf("the follower is %d entries behind", behind)
			}
		}
		c.converged()
		if m.machine.largest > 10 || follower.machine.largest < 100 {
			t.Errorf("the leader applied up to %d entries at once, the follower up to %d", m.machine.largest, follower.machine.largest)
		}
	})
}

// A proposal to the leader of a minority is never applied. If the context ends, its outcome is unknown. Otherwise it is
// dropped later. A proposal after the leader has stepped down returns ErrNotLeader.
func TestMinorityAppliesNothing(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		old := c.leader()
		c.propose(old, "shared")
		c.network.isolate(old.id)

		patient := c.startProposal(old, 0, "minority, patient")
		_, err := old.Propose(within(t, T/2), 0, []byte("minority, in a hurry"))
		if !errors.Is(err, replica.ErrOutcomeUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("proposal whose context ended: got %v, want ErrOutcomeUnknown with the context's error", err)
		}
		others := c.others(old)
		c.write("majority", others[0].id, others[1].id)
		c.eventually("the old leader steps down", func() bool { return old.Status().Role != raft.Leader })
		if _, err := old.Propose(within(t, T), 0, []byte("minority, late")); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("proposal after the step-down: got %v, want ErrNotLeader", err)
		}
		select {
		case err := <-patient:
			t.Errorf("the patient proposer was answered %v while its entry may still be committed", err)
		default:
		}

		c.network.isolate()
		if err := <-patient; !errors.Is(err, replica.ErrDropped) {
			t.Errorf("patient proposal: got %v, want ErrDropped", err)
		}
		if got := c.converged(); !slices.Equal(got, []string{"shared", "majority"}) {
			t.Errorf("got %q", got)
		}
	})
}

// A proposal for a term is refused in another term.
func TestProposalIsBoundToItsTerm(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		m := c.leader()
		_, term, _ := m.Leader()
		if _, err := m.Propose(t.Context(), term+1, []byte("a")); !errors.Is(err, raft.ErrTermChanged) {
			t.Errorf("got %v, want ErrTermChanged", err)
		}
		if _, err := m.Propose(t.Context(), term, []byte("a")); err != nil {
			t.Error(err)
		}
	})
}

// A read index on a follower includes all previously acknowledged writes. Without a quorum there is no read index.
func TestFollowerReadIndex(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		for _, reader := range append(c.others(m), m) {
			applied := c.propose(m, "for "+fmt.Sprint(reader.id))
			index, err := reader.ReadIndex(within(t, time.Second))
			if err != nil || index < applied.ID.Index {
				t.Fatalf("read index at %d: got %d, %v, want at least %v", reader.id, index, err, applied.ID)
			}
			if err := reader.WaitApplied(within(t, time.Second), index); err != nil {
				t.Fatal(err)
			}
			if content := reader.machine.content(); !slices.Contains(content, "for "+fmt.Sprint(reader.id)) {
				t.Errorf("%d reads %q at index %d", reader.id, content, index)
			}
		}
		c.network.isolate(m.id)
		if index, err := m.ReadIndex(within(t, time.Minute)); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("read index of a leader without quorum: got %d, %v, want ErrNotLeader", index, err)
		}
		if _, err := m.ReadIndex(within(t, time.Minute)); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("read index without a leader: got %v, want ErrNotLeader", err)
		}
	})
}

// A follower learns of a commit and applies the entry immediately while a client expects it, also if the client comes later
// than the entry. Otherwise the follower learns of it within a tick, and then waits for more entries.
func TestExpect(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		follower := c.others(m)[0]
		delay := func(write func() replica.Applied) time.Duration {
			c.pass(5*replica.Tick + replica.Tick/2)
			index, began := write().ID.Index, time.Now()
			if err := follower.WaitApplied(within(t, time.Second), index); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if got := delay(func() replica.Applied { return c.propose(m, "unexpected") }); got <= 0 || got > 2*replica.Tick {
			t.Errorf("an entry without a waiting client is applied after %v", got)
		}
		done := follower.Expect()
		if got := delay(func() replica.Applied { return c.propose(m, "expected") }); got != 0 {
			t.Errorf("an expected entry is applied after %v", got)
		}
		done()
		if got := delay(func() replica.Applied {
			applied := c.propose(m, "expected later")
			follower.Expect()
			return applied
		}); got != 0 {
			t.Errorf("an entry that is expected after its commit is applied after %v", got)
		}
	})
}

// An acknowledgement that has waited for the disk does not revoke the notice that a client has begun to wait meanwhile.
func TestExpectDuringWrite(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		follower := c.others(m)[0]
		c.pass(5*replica.Tick + replica.Tick/2)
		resume := follower.disk.stall()
		index, began := c.propose(m, "expected during its write").ID.Index, time.Now()
		synctest.Wait()
		follower.Expect()
		synctest.Wait()
		resume()
		if err := follower.WaitApplied(within(t, time.Second), index); err != nil {
			t.Fatal(err)
		}
		if got := time.Since(began); got != 0 {
			t.Errorf("the entry is applied after %v", got)
		}
	})
}

// A read returns when its leader is lost, before its context ends.
func TestReadEndsWithItsLeader(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		reader := c.others(m)[0]
		// The follower has not detected the loss of its leader yet.
		c.network.isolate(m.id)
		start := time.Now()
		_, err := reader.ReadIndex(within(t, time.Minute))
		if !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("got %v, want ErrNotLeader", err)
		}
		if took := time.Since(start); took > 2*T {
			t.Errorf("returned after %v", took)
		}
	})
}

// A node joins as a learner, catches up, becomes a voter and is removed. Each change is committed when Change returns.
func TestMembershipChanges(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		for i := range 20 {
			c.propose(m, command(i))
		}
		newcomer := c.found(4, nil)
		c.start(4)
		if err := m.Change(within(t, time.Second), raft.Membership{AddLearners: []raft.ID{4}}); err != nil {
			t.Fatal(err)
		}
		if content := c.converged(); len(content) != 20 || len(newcomer.machine.content()) != 20 {
			t.Fatalf("the learner holds %d commands", len(newcomer.machine.content()))
		}
		if configuration := newcomer.Status().Configuration; !configuration.Learner(4) {
			t.Errorf("4 is not a learner of %v", configuration)
		}
		if err := m.Change(within(t, time.Second), raft.Membership{AddLearners: []raft.ID{4}}); !errors.Is(err, raft.ErrMember) {
			t.Errorf("adding a member again: got %v, want ErrMember", err)
		}
		c.eventually("the learner catches up", func() bool {
			return slices.ContainsFunc(m.Status().Peers, func(p raft.PeerStatus) bool { return p.ID == 4 && p.CaughtUp })
		})
		if err := m.Change(within(t, time.Second), raft.Membership{Promote: []raft.ID{4}}); err != nil {
			t.Fatal(err)
		}
		if status := m.Status(); status.Configuration.Joint() || status.Applied < status.ConfigurationIndex {
			t.Errorf("Change returned with %d applied and %v of %d", status.Applied, status.Configuration, status.ConfigurationIndex)
		}
		// Three of four voters must answer. Without one of the old voters, the new one is needed.
		away := c.others(m)[0]
		c.stop(away)
		c.propose(m, "with the newcomer's vote")
		c.start(away.id)
		if err := m.Change(within(t, time.Second), raft.Membership{Remove: []raft.ID{4}}); err != nil {
			t.Fatal(err)
		}
		if configuration := m.Status().Configuration; configuration.Member(4) {
			t.Errorf("4 is still a member of %v", configuration)
		}
		c.eventually("the removed node stops", func() bool { return errors.Is(newcomer.Err(), replica.ErrRemoved) })
		c.stop(newcomer)
		c.propose(m, "without it")
	})
}

// A transfer makes the target the leader. If the target does not answer, the leader does not change.
func TestTransfer(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		to := c.others(m)[1]
		if err := to.Transfer(within(t, time.Second), 0); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("transfer by a follower: got %v, want ErrNotLeader", err)
		}
		_, term, changed := m.Leader()
		if err := m.Transfer(within(t, time.Second), to.id); err != nil {
			t.Fatal(err)
		}
		select {
		case <-changed:
		default:
			t.Error("the change of the leader was not reported")
		}
		if next := c.leader(); next != to || next.Status().Term <= term {
			t.Errorf("%d is not leader, or of term %d", next.id, next.Status().Term)
		}
		c.propose(to, "a")
		c.stop(m)
		if err := to.Transfer(within(t, time.Minute), m.id); !errors.Is(err, replica.ErrTransferFailed) {
			t.Errorf("transfer to a disconnected node: got %v, want ErrTransferFailed", err)
		}
		c.propose(to, "b")
	})
}

// With a context that has ended, nothing is proposed. If the context ends later, the outcome is unknown.
func TestContextEnds(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		m := c.leader()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := m.Propose(ended, 0, []byte("never"))
		if !errors.Is(err, context.Canceled) || errors.Is(err, replica.ErrOutcomeUnknown) {
			t.Errorf("got %v, want the context's error alone", err)
		}
		open := m.machine.block()
		_, err = m.Propose(within(t, time.Second), 0, []byte("late"))
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, replica.ErrOutcomeUnknown) {
			t.Errorf("got %v, want ErrOutcomeUnknown", err)
		}
		if err := m.WaitApplied(within(t, time.Second), m.Status().Commit); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
		open()
		if got := c.converged(); !slices.Equal(got, []string{"late"}) {
			t.Errorf("got %q", got)
		}
	})
}

// After Close, all current and later calls return the correct error.
func TestCloseAnswersAll(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		c.network.isolate(m.id)
		answers := make(chan error, 3)
		go func() {
			_, err := m.Propose(t.Context(), 0, []byte("b"))
			answers <- err
		}()
		go func() {
			_, err := m.ReadIndex(t.Context())
			answers <- err
		}()
		go func() { answers <- m.WaitApplied(t.Context(), 1000) }()
		c.pass(T / 3)
		r := m.Replica
		c.stop(m)
		unknown := 0
		for range 3 {
			err := <-answers
			if errors.Is(err, replica.ErrOutcomeUnknown) {
				unknown++
			}
			if errors.Is(err, replica.ErrOutcomeUnknown) == errors.Is(err, replica.ErrClosed) {
				t.Errorf("got %v, want either that nothing was proposed, or that the outcome is unknown", err)
			}
		}
		if unknown != 1 {
			t.Errorf("%d of the calls returned an unknown outcome, want only the proposal", unknown)
		}
		<-r.Done()
		_, err := r.Propose(t.Context(), 0, []byte("c"))
		if !errors.Is(err, replica.ErrClosed) || !errors.Is(r.Err(), replica.ErrClosed) {
			t.Errorf("proposal after Close: %v; Err: %v", err, r.Err())
		}
		if err := r.Close(); err != nil {
			t.Errorf("closing again: %v", err)
		}
	})
}

// OnApplied is called for every batch in order.
func TestOnAppliedOrder(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		m := c.members[1]
		c.stop(m)
		reported := make(chan raft.Index, 100)
		c.start(1, func(config *replica.Config) { config.OnApplied = func(index raft.Index) { reported <- index } })
		applied := c.propose(c.leader(), "a")
		last := raft.Index(0)
		for last < applied.ID.Index {
			next := <-reported
			if next <= last {
				t.Fatalf("%d after %d", next, last)
			}
			last = next
		}
	})
}

// Open returns an error if the state machine cannot belong to the log.
func TestOpenRefusesOtherMachine(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		c.propose(c.leader(), "a")
		m := c.members[1]
		c.stop(m)
		log, recovered, err := wal.Open(c.options(m))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		for _, applied := range []raft.EntryID{{Term: 1, Index: 1000}, {Term: 7, Index: 2}} {
			m.machine.base.Applied = applied
			_, err := replica.Open(replica.Config{
				ID: 1, WAL: log, Recovered: recovered, Machine: m.machine, Transport: wire{c.network, 1},
			})
			if err == nil || !strings.Contains(err.Error(), applied.String()) {
				t.Errorf("machine at %v: got %v, want an error that names it", applied, err)
			}
		}
	})
}
