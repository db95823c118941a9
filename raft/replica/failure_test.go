package replica_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// After a failed write the replica stops permanently with the error of the disk, and reports no success.
func TestLogFailureStopsTheReplica(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		m.disk.fail(errIO)
		// The other nodes may have committed the entry, but this node does not know the result.
		_, err := m.Propose(within(t, time.Minute), 0, []byte("b"))
		if !errors.Is(err, replica.ErrOutcomeUnknown) || !errors.Is(err, errIO) {
			t.Errorf("got %v, want ErrOutcomeUnknown with the disk's error", err)
		}
		<-m.Done()
		if err := m.Err(); !errors.Is(err, errIO) {
			t.Errorf("Err is %v, want the disk's error", err)
		}
		_, err = m.Propose(t.Context(), 0, []byte("c"))
		if !errors.Is(err, replica.ErrClosed) || !errors.Is(err, errIO) {
			t.Errorf("got %v, want ErrClosed with the disk's error", err)
		}
		if _, err = m.ReadIndex(t.Context()); !errors.Is(err, replica.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
		others := c.others(m)
		c.write("d", others[0].id, others[1].id)
	})
}

// While a state machine fails, applying is paused and the node does not lead. Afterwards it applies all entries.
func TestMachineFailurePausesAndResumes(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		m.machine.fail(errDiskFull)
		outcome := c.startProposal(m, 0, "b")
		c.eventually("the failure is published", func() bool { return errors.Is(m.ApplyErr(), errDiskFull) })
		next := c.leader()
		if next == m {
			t.Error("a node that cannot apply is leader")
		}
		for i := range 10 {
			c.propose(next, command(i))
		}
		c.pass(20 * time.Second)
		if leader := c.leader(); leader == m {
			t.Error("a node that cannot apply became leader again")
		}
		// 100, 200, 400 and 800 ms, then every second. Commits in between cause no further attempts.
		if m.machine.fail(nil); m.machine.attempts < 20 || m.machine.attempts > 25 {
			t.Errorf("tried %d times within 20 s", m.machine.attempts)
		}
		c.eventually("it applies again", func() bool { return m.ApplyErr() == nil && m.Status().Fit })
		if err := <-outcome; err != nil {
			t.Errorf("the proposal that waited for the machine: %v", err)
		}
		if got := c.converged(); len(got) != 12 || got[1] != "b" {
			t.Errorf("got %q", got)
		}
	})
}

// The only voter steps down while it cannot apply, and becomes leader again as soon as it can.
func TestSingleVoterResumesLeading(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		m := c.leader()
		m.machine.fail(errDiskFull)
		outcome := c.startProposal(m, 0, "a")
		c.eventually("it is no longer leader", func() bool { return m.Status().Role != raft.Leader })
		if _, err := m.Propose(t.Context(), 0, []byte("b")); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("got %v, want ErrNotLeader", err)
		}
		m.machine.fail(nil)
		c.leader()
		if err := <-outcome; err != nil {
			t.Error(err)
		}
		c.propose(m, "c")
	})
}

// A state machine whose Apply does not return blocks neither heartbeats nor commitment.
func TestSlowMachineKeepsLeading(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		_, term, changed := m.Leader()
		open := m.machine.block()
		slow := c.startProposal(m, term, "b")
		c.pass(20 * T)
		select {
		case <-changed:
			t.Errorf("leader changed:\n%v", m.logs)
		case err := <-slow:
			t.Errorf("the proposal ended with %v before it was applied", err)
		default:
		}
		for _, other := range c.others(m) {
			if !slices.Contains(other.machine.content(), "b") {
				t.Errorf("%d does not continue", other.id)
			}
		}
		open()
		if err := <-slow; err != nil {
			t.Error(err)
		}
	})
}

// A short stall of the leader's disk has no effect: the other nodes commit, and the leader serves reads without waiting
// for a tick.
func TestShortStallKeepsLeadership(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		for i := range 20 {
			c.propose(m, command(i)) // single writes, so that the loop writes them inline
		}
		_, _, changed := m.Leader()
		resume := m.disk.stall()
		stalled := c.startProposal(m, 0, "b")
		c.pass(time.Second)
		start := time.Now()
		if _, err := m.ReadIndex(within(t, time.Second)); err != nil || time.Since(start) > 0 {
			t.Errorf("read index during the stall: %v after %v", err, time.Since(start))
		}
		select {
		case <-changed:
			t.Errorf("leader changed:\n%v", m.logs)
		default:
		}
		resume()
		if err := <-stalled; err != nil {
			t.Error(err)
		}
	})
}

// A follower with a stalled disk remains a follower, because neither its ticks nor its answers to heartbeats wait for
// the disk.
func TestStalledFollowerKeepsFollowing(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		for i := range 20 {
			c.propose(m, command(i))
		}
		c.converged()
		follower := c.others(m)[0]
		_, _, changed := follower.Leader()
		resume := follower.disk.stall()
		c.propose(m, "a")
		for range 20 * 15 {
			c.pass(T / 15)
			if silent := follower.Status().ContactTicks; silent > 9 {
				t.Fatalf("the follower had no contact with its leader for %d ticks", silent)
			}
		}
		select {
		case <-changed:
			t.Errorf("leader changed:\n%v", follower.logs)
		default:
		}
		for _, p := range m.Status().Peers {
			if p.SinceAck > 7 {
				t.Errorf("%d has not answered for %d ticks", p.ID, p.SinceAck)
			}
		}
		resume()
		c.converged()
	})
}

// A leader with a stalled disk transfers its leadership to a voter with a working disk.
func TestStalledDiskHandsOver(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		resume := m.disk.stall()
		stalled := c.startProposal(m, 0, "b")
		c.pass(1400 * time.Millisecond)
		if got := m.Status().Role; got != raft.Leader {
			t.Errorf("%v after 1.4 s of a stall, want leader", got)
		}
		c.pass(400 * time.Millisecond)
		others := c.others(m)
		next := c.leader(others[0].id, others[1].id)
		c.propose(next, "c")
		resume()
		if err := <-stalled; err != nil {
			t.Errorf("the proposal was committed by the others: %v", err)
		}
		if got := c.converged(); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("got %q", got)
		}
	})
}

// With WatchesDisk, a leader with a stalled disk stays until its caller declares it unfit.
func TestCallerDecidesAboutStalledDisk(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		for id, m := range c.members {
			c.stop(m)
			c.start(id, func(config *replica.Config) { config.WatchesDisk = true })
		}
		m := c.leader()
		c.propose(m, "a")
		m.disk.stall()
		c.startProposal(m, 0, "b")
		c.pass(time.Minute)
		if got := c.leader(); got != m {
			t.Fatalf("%d has handed over to %d", m.id, got.id)
		}
		m.SetFit(false)
		others := c.others(m)
		c.propose(c.leader(others[0].id, others[1].id), "c")
	})
}

// A leader steps down if all voters wait for an entry that is only on its stalled disk.
func TestStalledLeaderHoldsNobodyBack(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		m := c.leader()
		c.propose(m, "a")
		others := c.others(m)
		for _, other := range others {
			c.stop(other)
		}
		for i := range 2 { // the newest entry always stays in memory
			c.startProposal(m, 0, command(i))
			c.pass(T)
		}
		c.stop(m)
		m.cache = 1
		c.start(m.id)
		defer m.disk.stallReads()()
		for _, other := range others { // one by one, so that the longer log wins
			if c.start(other.id); c.leader() != m {
				t.Fatal("a shorter log has won the election")
			}
		}

		m.disk.stall()
		c.startProposal(m, 0, "stalled")
		c.propose(c.leader(others[0].id, others[1].id), "b")
	})
}

// A leader with a stalled disk remains leader if all other disks are stalled too, or if there is no other voter.
func TestStallWithoutBetterDiskKeepsLeadership(t *testing.T) {
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			testCluster(t, voters, func(t *testing.T, c *cluster) {
				m := c.leader()
				c.propose(m, "a")
				_, _, changed := m.Leader()
				for _, other := range c.members {
					defer other.disk.stall()()
				}
				_, err := m.Propose(within(t, 10*time.Second), 0, []byte("b"))
				if !errors.Is(err, replica.ErrOutcomeUnknown) {
					t.Errorf("got %v, want ErrOutcomeUnknown", err)
				}
				select {
				case <-changed:
					t.Errorf("leader changed:\n%v", m.logs)
				default:
				}
				if m.logs.alarming() {
					t.Errorf("a useless attempt was made:\n%v", m.logs)
				}
			})
		})
	}
}
