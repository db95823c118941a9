package replica_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// vault is a state machine with snapshots.
type vault struct {
	*machine
	// restored is the number of installed snapshots. refuse is the error of Restore, or nil.
	restored int
	refuse   error
	// poisoned is set if the failure ends with the next snapshot.
	poisoned bool
	// synced is the number of calls of Durable.
	synced atomic.Int64
}

type reading struct {
	*bytes.Reader
	meta raft.SnapshotMeta
}

func (r reading) Meta() raft.SnapshotMeta { return r.meta }
func (r reading) Close() error            { return nil }

func (v *vault) Snapshot() (raft.SnapshotReader, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	b, err := json.Marshal(v.commands)
	return reading{bytes.NewReader(b), raft.SnapshotMeta{Base: v.base, Size: int64(len(b))}}, err
}

func (v *vault) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.refuse != nil {
		return v.refuse
	}
	var commands []string
	if err := json.NewDecoder(io.NewSectionReader(content, 0, meta.Size)).Decode(&commands); err != nil {
		return err
	}
	v.base, v.commands = meta.Base, commands
	v.restored++
	if v.poisoned {
		v.failing, v.poisoned = nil, false
	}
	return nil
}

// poison makes the machine fail until it installs a snapshot.
func (v *vault) poison(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.failing, v.poisoned = err, true
}

func (v *vault) Durable() (raft.Base, error) {
	v.synced.Add(1)
	return v.Base()
}

func (v *vault) installed() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.restored
}

// SendSnapshot implements replica.SnapshotTransport.
func (w wire) SendSnapshot(_ context.Context, to raft.ID, snapshot raft.SnapshotReader) error {
	w.mu.Lock()
	target, cut, travel := w.attached[to], w.cut[[2]raft.ID{w.from, to}], w.travel
	w.snapshots++
	w.mu.Unlock()
	if target == nil || cut {
		return errors.New("no way")
	}
	if travel != nil {
		travel(target, snapshot.Meta())
	}
	if err := target.InstallSnapshot(snapshot.Meta(), snapshot); !errors.Is(err, raft.ErrStale) {
		return err
	}
	return nil
}

// withVault restarts a member with snapshots and a short log.
func (c *cluster) withVault(id raft.ID, change ...func(*replica.Config)) *vault {
	m := c.members[id]
	v := &vault{machine: m.machine}
	if m.Replica != nil {
		c.stop(m)
	}
	m.segment = logLimit / 32
	c.start(id, func(config *replica.Config) {
		config.Machine, config.Snapshots = v, wire{c.network, id}
		config.Limits.KeepLogBytes, config.Limits.MaxLogBytes = 1, logLimit
		for _, f := range change {
			f(config)
		}
	})
	return v
}

// bulky returns a large command. Two of them fill a segment.
func bulky(i int) string { return fmt.Sprint(command(i), strings.Repeat(" ", 100<<10)) }

// A member that lacks compacted entries receives a snapshot and then the entries after it. A new member does too. No
// log exceeds the configured size.
func TestSnapshotReplacesCompactedLog(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		vaults := map[raft.ID]*vault{}
		for id := range raft.ID(3) {
			vaults[id+1] = c.withVault(id + 1)
		}
		leader := c.leader()
		away := c.others(leader)[0]
		c.write(command(0))
		match := away.Status().Last.Index
		c.network.isolate(away.id)
		for i := range 60 {
			c.propose(c.leader(leader.id), bulky(i))
		}
		c.eventually("the leader has compacted entries that the disconnected member lacks", func() bool { return leader.Status().First > match+1 })
		c.network.isolate()
		content := c.converged()
		if len(content) != 61 || vaults[away.id].installed() != 1 {
			t.Errorf("%d commands, %d snapshots installed", len(content), vaults[away.id].installed())
		}
		c.write(bulky(60))
		c.converged()
		if n := vaults[away.id].installed(); n != 1 {
			t.Errorf("%d snapshots after one disconnection", n)
		}

		c.found(4, nil)
		vaults[4] = c.withVault(4)
		if err := c.leader(leader.id).Change(within(t, T*100), raft.Membership{AddLearners: []raft.ID{4}}); err != nil {
			t.Fatal(err)
		}
		c.converged()
		if vaults[4].installed() != 1 {
			t.Error("the new member received no snapshot")
		}
		for id, m := range c.members {
			if held := m.Status().Last.Index - m.Status().First + 1; held > 45 {
				t.Errorf("the log of %d still has %d entries", id, held)
			}
		}
	})
}

// The log keeps entries that a connected peer lacks, but not beyond its limit.
func TestLogIsKeptForConnectedPeers(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		for id := range raft.ID(3) {
			c.withVault(id + 1)
		}
		c.write(command(0))
		c.converged()
		leader := c.leader()
		slow := c.others(leader)[0]
		slow.disk.stall()
		first := slow.Status().Last.Index + 1
		for i := range 15 {
			c.propose(leader, bulky(i))
		}
		c.pass(T * 20)
		if got := leader.Status().First; got > first {
			t.Errorf("the log begins at %d, but a connected peer has not acknowledged %d", got, first)
		}
		for i := range 50 {
			c.propose(leader, bulky(i))
		}
		c.eventually("the limit is kept", func() bool { return leader.Status().First > first })
		slow.disk.resume()
		c.converged()
	})
}

// After a crash between the replacement of the state machine and the record in the log, the machine is ahead of its
// log. The log then restarts after the machine's position.
func TestOpenAfterCrashInInstallation(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		for id := range raft.ID(3) {
			c.withVault(id + 1)
		}
		leader := c.leader()
		away := c.others(leader)[0]
		c.stop(away)
		for i := range 60 {
			c.propose(c.leader(leader.id), bulky(i))
		}
		content := &vault{machine: leader.machine}
		snapshot, err := content.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if err := (&vault{machine: away.machine}).Restore(snapshot.Meta(), snapshot); err != nil {
			t.Fatal(err)
		}
		v := c.withVault(away.id)
		if v.synced.Load() == 0 {
			t.Error("the log begins after entries that are not durable in the machine")
		}
		c.write(command(60))
		if got := c.converged(); len(got) != 61 || v.installed() != 0 {
			t.Errorf("%d commands, %d further snapshots", len(got), v.installed())
		}
		c.stop(away)
		c.withVault(away.id)
		c.converged()
	})
}

// A failed installation is repeated, and no node stops because of it.
func TestSnapshotRefusedByTheMachine(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		vaults := map[raft.ID]*vault{}
		for id := range raft.ID(3) {
			vaults[id+1] = c.withVault(id + 1)
		}
		leader := c.leader()
		away := c.others(leader)[0]
		vaults[away.id].refuse = errDiskFull
		c.network.isolate(away.id)
		for i := range 60 {
			c.propose(c.leader(leader.id), bulky(i))
		}
		c.eventually("the log is short", func() bool { return leader.Status().First > 10 })
		c.network.isolate()
		c.eventually("the failure is detected", func() bool { return strings.Contains(away.logs.String(), "cannot install a snapshot") })
		vaults[away.id].mu.Lock()
		vaults[away.id].refuse = nil
		vaults[away.id].mu.Unlock()
		if got := c.converged(); len(got) != 60 {
			t.Errorf("%d commands", len(got))
		}
	})
}

// A state machine that cannot apply the next entry is replaced by a snapshot, although the log contains the entry.
// Otherwise snapshots are refused. The entries after the snapshot are applied.
func TestSnapshotReplacesFailedMachine(t *testing.T) {
	testCluster(t, 3, func(t *testing.T, c *cluster) {
		vaults := map[raft.ID]*vault{}
		for id := range raft.ID(3) {
			vaults[id+1] = c.withVault(id + 1)
		}
		leader := c.leader()
		sick := c.others(leader)[0]
		c.write(command(0))
		c.converged()
		vaults[sick.id].fail(errDiskFull)
		for i := range 5 {
			c.propose(leader, command(i+1))
		}
		c.eventually("it stops applying", func() bool { return sick.ApplyErr() != nil })
		snapshot, err := vaults[leader.id].Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		for i := range 5 {
			c.propose(leader, command(i+6))
		}
		c.eventually("the entries are committed", func() bool { return sick.Status().Commit >= snapshot.Meta().Applied.Index })
		if err := sick.InstallSnapshot(snapshot.Meta(), snapshot); !errors.Is(err, raft.ErrStale) {
			t.Errorf("an unnecessary snapshot: %v", err)
		}
		sick.NeedSnapshot(true)
		vaults[sick.id].fail(nil)
		// The machine may have recovered in the meantime and be ahead.
		if err := sick.InstallSnapshot(snapshot.Meta(), snapshot); err != nil && !errors.Is(err, raft.ErrStale) {
			t.Errorf("the snapshot is not installed: %v", err)
		}
		if got := c.converged(); len(got) != 11 {
			t.Errorf("%d commands", len(got))
		}
		vaults[sick.id].poison(errDiskFull)
		c.propose(leader, command(11))
		c.eventually("it stops again", func() bool { return sick.ApplyErr() != nil })
		for i := range 3 {
			c.propose(leader, command(i+12))
		}
		if snapshot, err = vaults[leader.id].Snapshot(); err != nil {
			t.Fatal(err)
		}
		c.propose(leader, command(15))
		sick.NeedSnapshot(true)
		if err := sick.InstallSnapshot(snapshot.Meta(), snapshot); err != nil {
			t.Errorf("the snapshot is not installed: %v", err)
		}
		if got := c.converged(); len(got) != 16 || vaults[sick.id].installed() == 0 {
			t.Errorf("%d commands, %d snapshots", len(got), vaults[sick.id].installed())
		}
	})
}
