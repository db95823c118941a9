package replica_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// steadyWriter proposes a bulky command ten times a second until stop is called, which returns the longest duration of
// a proposal. It fills a log of logLimit in less than 4 s.
func (c *cluster) steadyWriter(leader *member) (stop func() (longest time.Duration)) {
	var writing sync.WaitGroup
	var longest time.Duration
	end := make(chan struct{})
	writing.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-end:
				return
			case <-time.After(100 * time.Millisecond):
			}
			begun := time.Now()
			if _, err := leader.Propose(within(c, 30*time.Second), 0, []byte(bulky(i))); err != nil {
				c.Errorf("proposing: %v", err)
				return
			}
			longest = max(longest, time.Since(begun))
		}
	})
	return sync.OnceValue(func() time.Duration {
		close(end)
		writing.Wait()
		return longest
	})
}

// addLearner starts a new member with a vault, and adds it to the cluster.
func (c *cluster) addLearner(leader *member, id raft.ID) *vault {
	c.Helper()
	c.found(id, nil)
	v := c.withVault(id)
	if err := leader.Change(within(c, time.Minute), raft.Membership{AddLearners: []raft.ID{id}}); err != nil {
		c.Fatal(err)
	}
	return v
}

// busyVault is a vault whose Durable waits while isBusy is set, as that of a database does during a long write. The log
// cannot be compacted meanwhile.
type busyVault struct {
	*vault
	isBusy *atomic.Bool
}

func (v busyVault) Durable() (raft.Base, error) {
	for v.isBusy.Load() {
		time.Sleep(replica.Tick)
	}
	return v.vault.Durable()
}

// A learner's first two snapshots outlast the log. No proposal waits for it, whatever happens to it in the third. That
// also holds if the limit of the log has risen for the third, and falls while the log cannot be compacted.
func TestProposalsNeverWaitForLearner(t *testing.T) {
	const learner, transferTime = 2, 5 * time.Second
	// A harm returns when the third transfer may end.
	harms := map[string]func(*cluster){
		"slow": func(c *cluster) { c.pass(transferTime) },
		"paused": func(c *cluster) {
			c.network.isolate(learner)
			c.pass(transferTime)
			c.network.isolate()
		},
		"restarted": func(c *cluster) { c.withVault(learner) },
	}
	scenario := func(c *cluster, harm func(*cluster), blocksCompaction bool) {
		var isBusy atomic.Bool
		defer isBusy.Store(false)
		var limit, transfers atomic.Int64
		limit.Store(logLimit)
		c.withVault(1, func(config *replica.Config) {
			config.Machine = busyVault{config.Machine.(*vault), &isBusy}
			config.LogSizes = func() (int64, int64) { return 1, limit.Load() }
		})
		third := make(chan struct{})
		endThird := sync.OnceFunc(func() { close(third) })
		defer endThird()
		c.network.travel = func(*replica.Replica, raft.SnapshotMeta) {
			if transfers.Add(1) == 3 {
				<-third
			} else {
				c.pass(transferTime)
			}
		}
		leader := c.leader()
		stop := c.steadyWriter(leader)
		defer stop()
		c.eventually("a compaction", func() bool { return leader.Status().First > 2 })
		c.addLearner(leader, learner)
		c.eventually("the third snapshot", func() bool { return transfers.Load() == 3 })
		if blocksCompaction {
			limit.Store(8 * logLimit)
		}
		c.pass(transferTime)
		isBusy.Store(blocksCompaction)
		limit.Store(logLimit)
		harm(c)
		endThird()
		c.pass(transferTime / 2)
		isBusy.Store(false)
		if longest := stop(); longest > replica.Tick {
			c.Errorf("a proposal has waited for %v", longest)
		}
		if hasGrown := leader.disk.peak() > logLimit; hasGrown != blocksCompaction {
			c.Errorf("the log had %d bytes", leader.disk.peak())
		}
		c.converged()
	}
	for name, harm := range harms {
		for _, blocksCompaction := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, compaction is blocked: %t", name, blocksCompaction), func(t *testing.T) {
				testCluster(t, 1, func(_ *testing.T, c *cluster) { scenario(c, harm, blocksCompaction) })
			})
		}
	}
}

// A member that is silent for a moment continues from the log. One that stays silent loses its entries.
func TestShortSilenceKeepsEntries(t *testing.T) {
	for silence, snapshots := range map[time.Duration]int{2 * time.Second: 0, 28 * time.Second: 0, 32 * time.Second: 1} {
		t.Run(silence.String(), func(t *testing.T) {
			testCluster(t, 1, func(t *testing.T, c *cluster) {
				c.withVault(1)
				leader := c.leader()
				v := c.addLearner(leader, 2)
				c.converged()
				c.network.isolate(2)
				for i := range 15 {
					c.propose(leader, bulky(i))
				}
				c.pass(silence)
				c.network.isolate()
				c.converged()
				if got := v.installed(); got != snapshots {
					t.Errorf("%d snapshots were installed, want %d", got, snapshots)
				}
			})
		})
	}
}

// The transfers to seven learners do not end, and a voter gets its snapshot nevertheless.
func TestSlowLearnersDoNotBlockVoter(t *testing.T) {
	const learners = 7
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		for id := range raft.ID(3) {
			c.withVault(id + 1)
		}
		leader := c.leader()
		voter := c.others(leader)[0]
		c.stop(voter)
		for i := range 45 {
			c.propose(leader, bulky(i))
		}
		c.pass(time.Minute)
		var waiting atomic.Int64
		end := make(chan struct{})
		defer close(end)
		c.network.travel = func(to *replica.Replica, _ raft.SnapshotMeta) {
			if to.Status().ID != voter.id {
				waiting.Add(1)
				<-end
			}
		}
		for i := range raft.ID(learners) {
			c.addLearner(leader, 4+i)
		}
		c.eventually("the transfers to all learners", func() bool { return waiting.Load() == learners })
		v := c.withVault(voter.id)
		c.eventually("the snapshot of the voter", func() bool { return v.installed() == 1 })
	})
}
