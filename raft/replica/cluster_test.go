package replica_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
)

// T is the election timeout of the test clusters, which run in the virtual time of a synctest bubble.
const T = replica.DefaultElectionTimeout

// cluster is a set of replicas in one process.
type cluster struct {
	*testing.T
	network *network
	members map[raft.ID]*member
}

// member is a replica with its disk and its state machine, which survive a restart.
type member struct {
	*replica.Replica
	id          raft.ID
	disk        *files
	machine     *machine
	logs        *records
	incarnation uint64
	segment     int64 // segment size of the log, 0 for 1 MiB
	cache       int   // bytes of entries that the log keeps in memory, 0 for the default
}

// network delivers messages immediately or drops them.
type network struct {
	mu       sync.Mutex
	attached map[raft.ID]*replica.Replica
	cut      map[[2]raft.ID]bool
	// appends is the number of messages with entries, snapshots the number of sent snapshots.
	appends, snapshots int
	// travel, if not nil, delays the transfer of a snapshot.
	travel func(to *replica.Replica, snapshot raft.SnapshotMeta)
}

// wire is the transport of a member.
type wire struct {
	*network
	from raft.ID
}

func (w wire) Send(m raft.Message) {
	to := m.Header().To
	w.mu.Lock()
	target, cut := w.attached[to], w.cut[[2]raft.ID{w.from, to}]
	if a, ok := m.(raft.Append); ok && len(a.Entries) > 0 {
		w.appends++
	}
	w.mu.Unlock()
	if target != nil && !cut {
		target.Step(m)
	}
}

// takeAppends returns the number of messages with entries since the last call.
func (n *network) takeAppends() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	appends := n.appends
	n.appends = 0
	return appends
}

// isolate disconnects the nodes of group from the others. Without arguments it reconnects all nodes.
func (n *network) isolate(group ...raft.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	for a := range n.attached {
		for b := range n.attached {
			if slices.Contains(group, a) != slices.Contains(group, b) {
				n.cut[[2]raft.ID{a, b}] = true
			}
		}
	}
}

// testCluster runs body in a synctest bubble with a new cluster of the given number of voters.
func testCluster(t *testing.T, voters int, body func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{
			T:       t,
			network: &network{attached: make(map[raft.ID]*replica.Replica), cut: make(map[[2]raft.ID]bool)},
			members: make(map[raft.ID]*member),
		}
		var ids []raft.ID
		for id := range raft.ID(voters) {
			ids = append(ids, id+1)
		}
		for _, id := range ids {
			c.found(id, ids)
		}
		for _, id := range ids {
			c.start(id)
		}
		// All members must be stopped before the bubble ends, even if the test fails.
		defer func() {
			for _, m := range c.members {
				m.disk.resume()
				m.machine.unblock()
				c.stop(m)
			}
		}()
		body(t, c)
	})
}

func (c *cluster) options(m *member) wal.Options {
	return wal.Options{Files: m.disk, Dir: "wal", Cluster: [16]byte{1}, Node: m.id, SegmentSize: cmp.Or(m.segment, 1<<20),
		CacheBytes: m.cache, Seed: m.incarnation + 1}
}

// found creates the log of a new member. With voters, the log begins with their configuration, as on the first node of
// a cluster. Without voters it is empty, as on a joining node.
func (c *cluster) found(id raft.ID, voters []raft.ID) *member {
	c.Helper()
	m := &member{id: id, disk: newFiles(), machine: &machine{}, logs: &records{}}
	c.members[id] = m
	log, err := wal.Create(c.options(m))
	if err != nil {
		c.Fatal(err)
	}
	if len(voters) > 0 {
		if err := log.Append(foundingWrite(voters)); err != nil {
			c.Fatal(err)
		}
	}
	if err := log.Close(); err != nil {
		c.Fatal(err)
	}
	return m
}

// foundingWrite returns the first write of a cluster's log.
func foundingWrite(voters []raft.ID) *raft.Write {
	data, _ := raft.Configuration{Voters: voters}.AppendBinary(nil)
	return &raft.Write{
		Seq:       1,
		HardState: raft.HardState{Term: 1},
		Entries:   []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryConfiguration, Data: data}},
	}
}

// start starts a member with its existing disk and state machine.
func (c *cluster) start(id raft.ID, change ...func(*replica.Config)) *member {
	c.Helper()
	m := c.members[id]
	m.incarnation++
	log, recovered, err := wal.Open(c.options(m))
	if err != nil {
		c.Fatal(err)
	}
	config := replica.Config{
		ID: id, Seed: uint64(id)<<32 | m.incarnation, WAL: log, Recovered: recovered,
		Machine: m.machine, Transport: wire{c.network, id}, Logger: m.logs.logger(),
	}
	for _, f := range change {
		f(&config)
	}
	if m.Replica, err = replica.Open(config); err != nil {
		c.Fatal(err)
	}
	c.network.mu.Lock()
	c.network.attached[id] = m.Replica
	c.network.mu.Unlock()
	return m
}

// stop closes a member. Its disk then has the content as after a kill, except for the marker.
func (c *cluster) stop(m *member) {
	if m.Replica == nil {
		return
	}
	c.network.mu.Lock()
	delete(c.network.attached, m.id)
	c.network.mu.Unlock()
	if err := m.Close(); err != nil && m.disk.failing == nil {
		c.Errorf("closing %d: %v", m.id, err)
	}
	m.Replica = nil
}

// eventually waits until ok returns true, for at most a minute of virtual time.
func (c *cluster) eventually(what string, ok func() bool) {
	c.Helper()
	deadline := time.After(time.Minute)
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for !ok() {
		select {
		case <-poll.C:
		case <-deadline:
			for _, m := range c.members {
				if m.Replica != nil {
					c.Logf("%d: %+v", m.id, m.Status())
				}
			}
			c.Fatalf("not within a minute: %s", what)
		}
	}
}

// pass advances the virtual time.
func (c *cluster) pass(d time.Duration) { <-time.After(d) }

// leader waits until the given members, or all if none is given, agree that one of them is the leader.
func (c *cluster) leader(among ...raft.ID) *member {
	c.Helper()
	if len(among) == 0 {
		for id, m := range c.members {
			if m.Replica != nil {
				among = append(among, id)
			}
		}
	}
	var leader *member
	c.eventually("a leader that all know", func() bool {
		id, term, _ := c.members[among[0]].Leader()
		for _, other := range among {
			if i, t, _ := c.members[other].Leader(); i != id || t != term {
				return false
			}
		}
		leader = c.members[id]
		return leader != nil && slices.Contains(among, id)
	})
	return leader
}

// others returns the running members except m, sorted by id.
func (c *cluster) others(m *member) []*member {
	var others []*member
	for _, other := range c.members {
		if other != m && other.Replica != nil {
			others = append(others, other)
		}
	}
	slices.SortFunc(others, func(a, b *member) int { return int(a.id) - int(b.id) })
	return others
}

// propose proposes a command, which must succeed.
func (c *cluster) propose(m *member, command string) replica.Applied {
	c.Helper()
	applied, err := m.Propose(within(c, 10*time.Second), 0, []byte(command))
	if err != nil {
		c.Fatalf("proposing %q: %v", command, err)
	}
	if got := applied.Result.(receipt).command; got != command {
		c.Fatalf("proposed %q, got the result of %q", command, got)
	}
	return applied
}

// startProposal proposes a command in the background. The channel receives the error of Propose.
func (c *cluster) startProposal(m *member, term raft.Term, command string) <-chan error {
	outcome := make(chan error, 1)
	go func() {
		_, err := m.Propose(c.Context(), term, []byte(command))
		outcome <- err
	}()
	return outcome
}

// write proposes a command to the current leader until one has applied it.
func (c *cluster) write(command string, among ...raft.ID) replica.Applied {
	c.Helper()
	for range 100 {
		applied, err := c.leader(among...).Propose(within(c, 10*time.Second), 0, []byte(command))
		if err == nil {
			return applied
		}
		if !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrTransferring) {
			c.Fatalf("proposing %q: %v", command, err)
		}
		c.pass(T / 10)
	}
	c.Fatalf("no leader accepted %q", command)
	return replica.Applied{}
}

// converged waits until all running members have applied the same commands, and returns these.
func (c *cluster) converged() []string {
	c.Helper()
	var content []string
	c.eventually("all members have applied the same", func() bool {
		applied := raft.Index(0)
		for _, m := range c.members {
			if m.Replica == nil {
				continue
			}
			status := m.Status()
			if applied == 0 {
				applied, content = m.Applied(), m.machine.content()
			}
			if status.Last.Index != m.Applied() || m.Applied() != applied {
				return false
			}
		}
		return true
	})
	for _, m := range c.members {
		if got := m.machine.content(); m.Replica != nil && !slices.Equal(got, content) {
			c.Fatalf("%d holds %q, another one %q", m.id, got, content)
		}
	}
	return content
}

// within returns a context that ends after d of virtual time.
func within(t interface {
	Context() context.Context
	Cleanup(func())
}, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func command(i int) string { return fmt.Sprintf("command %d", i) }
