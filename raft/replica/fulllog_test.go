package replica_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// meter is a transport that counts the bytes of the entries for one peer.
type meter struct {
	raft.Transport
	to    raft.ID
	bytes *atomic.Int64
}

func (m meter) Send(message raft.Message) {
	if a, is := message.(raft.Append); is && a.To == m.to {
		for _, e := range a.Entries {
			m.bytes.Add(int64(len(e.Data)))
		}
	}
	m.Transport.Send(message)
}

// slowVault takes a time for each entry.
type slowVault struct {
	*vault
	each *atomic.Int64
}

func (v slowVault) Apply(entries []raft.Entry) ([]raft.Result, error) {
	time.Sleep(time.Duration(v.each.Load()) * time.Duration(len(entries)))
	return v.vault.Apply(entries)
}

// fillingCommands of fillingBytes each are three times as much as the log of a member with a vault holds.
const (
	fillingBytes    = 20_000
	fillingCommands = 3 * logLimit / fillingBytes
)

// unequal is a cluster in which the logs of members 1 and 2 can grow, and that of member 3 cannot.
type unequal struct {
	*cluster
	small *member
	// sent counts the bytes of entries for small. each is the time that it needs to apply an entry.
	sent, each atomic.Int64
}

func withSmallMember(c *cluster) *unequal {
	u := &unequal{cluster: c, small: c.members[3]}
	for _, id := range []raft.ID{1, 2} {
		c.withVault(id, func(config *replica.Config) {
			config.Transport = meter{config.Transport, 3, &u.sent}
			config.LogSizes = func() (keep, limit int64) { return 8 * logLimit, 8 * logLimit }
		})
	}
	c.withVault(3, func(config *replica.Config) {
		config.Machine = slowVault{config.Machine.(*vault), &u.each}
		config.Limits.MaxBatchEntries = 1 // so its log frees one segment at a time
	})
	u.lead(c.members[1])
	return u
}

func (u *unequal) lead(m *member) {
	u.Helper()
	if leader := u.leader(); leader != m {
		if err := leader.Transfer(within(u, time.Minute), m.id); err != nil {
			u.Fatal(err)
		}
	}
	u.eventually("the chosen leader", func() bool { return u.leader() == m })
}

// fill writes more than the log of the small member holds.
func (u *unequal) fill() {
	for i := range fillingCommands {
		u.propose(u.members[1], fmt.Sprint(i, strings.Repeat(" ", fillingBytes)))
	}
}

func (u *unequal) sentSnapshots() int {
	u.network.mu.Lock()
	defer u.network.mu.Unlock()
	return u.network.snapshots
}

// A follower whose state machine is blocked receives what fits into its log, and one window.
func TestBlockedFollowerIsNotFlooded(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		open := u.small.machine.block()
		u.fill()
		c.pass(10 * time.Second)
		t.Logf("blocked: %.2f of its limit", float64(u.sent.Load())/logLimit)
		if sent := u.sent.Load(); sent > logLimit {
			t.Errorf("%d bytes were sent to a log that holds %d", sent, logLimit)
		}
		open()
		c.converged()
	})
}

// A follower that applies more slowly than it receives drops at most a window and a message for each segment that it
// frees. Here all three have the same size.
func TestSlowFollowerIsNotFlooded(t *testing.T) {
	for _, each := range []time.Duration{2 * time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond} {
		testCluster(t, 3, func(t *testing.T, c *cluster) {
			u := withSmallMember(c)
			u.each.Store(int64(each))
			begun := time.Now()
			u.fill()
			c.converged()
			factor := float64(u.sent.Load()) / (fillingCommands * fillingBytes)
			t.Logf("%v each: sent %.2f times in %v", each, factor, time.Since(begun))
			if factor > 3 {
				t.Errorf("with %v for each entry, the entries were sent %.1f times", each, factor)
			}
		})
	}
}

// A new leader whose only majority needs a follower with a full log commits when that follower has applied its entries.
func TestNewLeaderNeedsFullFollower(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		open := u.small.machine.block()
		u.fill()
		c.stop(c.members[1])
		leader := c.leader(2, 3)
		term := leader.Status().Term
		outcome := c.startProposal(leader, 0, "behind the full log")
		c.pass(10 * time.Second)
		if now := leader.Status(); now.Role != raft.Leader || now.Term != term {
			t.Errorf("the leader of term %d has become %v of term %d", term, now.Role, now.Term)
		}
		open()
		begun := time.Now()
		if err := <-outcome; err != nil {
			t.Error(err)
		}
		t.Logf("committed after %v", time.Since(begun))
		c.converged()
	})
}

// A deposed leader with a full log replaces its uncommitted entries.
func TestFullFollowerCutsItsConflict(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		u.lead(u.small)
		open := u.small.machine.block()
		for i := range 10 {
			c.startProposal(u.small, 0, bulky(i))
		}
		c.pass(T / 10)
		c.network.isolate(3)
		for i := range 50 {
			c.startProposal(u.small, 0, "lost "+bulky(i))
			c.pass(time.Millisecond)
		}
		c.write("kept", 1, 2)
		c.network.isolate()
		c.pass(5 * time.Second)
		if status := u.small.Status(); status.Last.Term == status.Term {
			t.Fatalf("the log was not full: it ends at %v", status.Last)
		}
		open()
		if content := c.converged(); len(content) != 11 {
			t.Errorf("%d commands were applied", len(content))
		}
	})
}

// A transfer to a follower with a full log fails, and the leader goes on. Later it succeeds.
func TestTransferToFullFollower(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		open := u.small.machine.block()
		u.fill()
		if err := c.members[1].Transfer(within(c, time.Minute), 3); err == nil {
			t.Error("a follower that lacks entries has taken over")
		}
		c.write("after the failed transfer")
		open()
		c.converged()
		u.lead(u.small)
	})
}

// A full follower that cannot apply its entries receives a snapshot when the leader no longer has the next ones.
func TestStuckFullFollowerGetsSnapshot(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		(&vault{machine: u.small.machine}).poison(errDiskFull)
		for range 4 {
			u.fill()
		}
		c.pass(5 * time.Second)
		if u.sentSnapshots() == 0 {
			t.Errorf("no snapshot was sent: %+v", c.members[1].Status())
		}
	})
}

// A new leader does not know where the log of a stuck follower ends, and without writes it never compacts again. Only
// the rejection of its probe shows that the follower needs a snapshot.
func TestNewLeaderFindsStuckFullFollower(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		u := withSmallMember(c)
		(&vault{machine: u.small.machine}).poison(errDiskFull)
		u.fill()
		c.network.isolate(3)
		for range 4 {
			u.fill()
		}
		if err := c.members[1].Transfer(within(c, time.Minute), 2); err != nil {
			t.Fatal(err)
		}
		c.pass(5 * time.Second)
		before := u.sentSnapshots()
		c.network.isolate()
		c.pass(5 * time.Second)
		if u.sentSnapshots() == before {
			t.Errorf("no snapshot was sent: %+v", c.members[2].Status())
		}
	})
}
