package sim

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// This file contains the encoding and the installation of snapshots. transfer.go contains their transfer.

// restoreDelay is the mean duration of an installation.
const restoreDelay = 10 * time.Millisecond

// image is the part of a snapshot with a variable length.
type image struct {
	Base  raft.Base
	Chain uint64
}

// snapshot is a snapshot of a machine.
type snapshot struct {
	*bytes.Reader
	meta raft.SnapshotMeta
}

func (s snapshot) Meta() raft.SnapshotMeta { return s.meta }
func (s snapshot) Close() error            { return nil }

// Snapshot implements raft.Snapshotter. The same key is at the same position in similar snapshots, so that they have
// many chunks in common.
func (m *machine) Snapshot() (raft.SnapshotReader, error) {
	b := binary.BigEndian.AppendUint64(nil, uint64(len(m.content)))
	for _, key := range slices.Sorted(maps.Keys(m.content)) {
		b = binary.BigEndian.AppendUint64(b, uint64(key))
		b = binary.BigEndian.AppendUint64(b, uint64(m.content[key]))
	}
	rest := bytes.NewBuffer(b)
	if err := gob.NewEncoder(rest).Encode(image{m.base, m.chain}); err != nil {
		return nil, err
	}
	return snapshot{bytes.NewReader(rest.Bytes()), raft.SnapshotMeta{Base: m.base, Size: int64(rest.Len())}}, nil
}

// Restore implements raft.Snapshotter. The change is atomic and durable.
func (m *machine) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	from := io.NewSectionReader(content, 0, meta.Size)
	var count uint64
	if err := binary.Read(from, binary.BigEndian, &count); err != nil {
		return err
	}
	pairs := make([][2]uint64, min(count, 1<<8))
	if err := binary.Read(from, binary.BigEndian, pairs); err != nil {
		return err
	}
	var i image
	if err := gob.NewDecoder(from).Decode(&i); err != nil {
		return err
	}
	m.base, m.applied, m.chain, m.content = i.Base, i.Base.Applied, i.Chain, map[uint8]Content{}
	for _, pair := range pairs {
		m.content[uint8(pair[0])] = Content(pair[1])
	}
	m.undo, m.restored = nil, true
	m.node.world.checker.restored(m.node)
	return nil
}

// Durable implements raft.Snapshotter. It makes the applied state durable.
func (m *machine) Durable() (raft.Base, error) { m.undo = m.undo[:0]; return m.base, nil }

// Restore implements replica.Snapshots.
func (c snapshots) Restore(meta raft.SnapshotMeta, content io.ReaderAt) {
	n := c.node
	n.restoring = true
	n.later(n.life, exponential(n.chance, restoreDelay), func() {
		err := n.applier.Restore(meta, content)
		if err != nil {
			n.world.fail("snapshot", "node %d: %v", n.id, err)
			return
		}
		// A crash may occur between the change of the machine and that of the log.
		n.later(n.life, exponential(n.chance, restoreDelay), func() {
			n.restoring = false
			// The consensus core learns the content of the snapshot only now. Until then it may truncate uncommitted
			// entries of its log that are older than the snapshot.
			n.commit = max(n.commit, meta.Applied.Index)
			n.handler.Restored(nil)
			n.processUnlessPaused()
			n.world.checker.installed(n, meta.Applied)
			if n.installing != nil {
				answer := n.installing
				n.installing = nil
				n.afterWrites(func() { answer(nil) })
			}
			n.apply()
			n.world.serveReads(n)
		})
	})
}

// afterWrites calls do after all writes so far are durable.
func (n *node) afterWrites(do func()) {
	if len(n.queue) == 0 && !n.busy {
		do()
		return
	}
	n.later(n.life, time.Millisecond, func() { n.afterWrites(do) })
}

// compact removes the entries up to upTo from the log, as far as the consensus core permits.
func (n *node) compact(upTo raft.Index) {
	m := n.machine
	// The log may remove entries that the machine contains, so the machine must be durable.
	m.undo = m.undo[:0]
	status := n.handler.Status()
	upTo = min(upTo, status.Applied, status.Stable)
	index := n.handler.Compact(upTo)
	if index < upTo && !n.restoring {
		n.world.fail("log-limit", "node %d should remove the entries up to %d, but keeps those from %d", n.id, upTo, index+1)
	}
	if err := n.log.Compact(index); err != nil && !n.disk.Dead() {
		n.world.note(n.id, "cannot compact its log: %v", err)
		if full, _ := n.retention.AtLimit(0, 0, 0); full && errors.Is(err, wal.ErrStuck) {
			n.world.stuckStops++
			n.end(false) // like replica.Replica
			return
		}
	}
	n.check()
}

// rebase makes the log begin after the machine's applied index.
func (n *node) rebase(log *wal.WAL, write *raft.Write) bool {
	n.world.note(n.id, "lets its log begin after %v", write.Snapshot.Applied)
	n.machine.undo = n.machine.undo[:0]
	n.writing = []*raft.Write{write}
	err := log.Append(write)
	switch {
	case n.disk.Dead():
		n.end(true)
	case err != nil:
		n.disk.Kill()
		n.restartAfter(n.world.swarm.down)
	default:
		n.durable.apply(n.world, write)
		n.shadow = n.durable.clone()
		n.promised.acked = raft.EntryID{}
		n.writing = nil
		return true
	}
	return false
}

// beginning returns an empty log that begins after base.
func beginning(base *raft.Base) raft.Log {
	return raft.Log{
		Base: base.Applied, Last: base.Applied,
		BaseConfiguration: raft.ConfigurationAt{Index: base.ConfigurationIndex, Configuration: base.Configuration},
	}
}

// installed checks the log of a node that has installed a snapshot: it must contain the last entry of the snapshot or
// begin after it. A different entry at that index belongs to another history, which may cause an error much later.
func (c *checker) installed(n *node, at raft.EntryID) {
	if c.world.now < n.paused {
		return // the write is not complete yet
	}
	c.world.counts.Checks++
	if e, found := n.shadow.entryAt(at.Index); found && e.id != at {
		c.world.fail("log-matching", "node %d has installed a snapshot of %v, but its log contains %v at that index", n.id, at, e.id)
	}
}

// restored checks that a restored machine has exactly the committed state of its applied index.
func (c *checker) restored(n *node) {
	at := n.machine.applied
	if int(at.Index) > len(c.chosen) || c.chosen[at.Index-1].id != at || c.chosen[at.Index-1].chain != n.machine.chain {
		c.world.fail("state-machine-safety", "node %d installs a snapshot of %v that differs from the committed state", n.id, at)
	}
	if at.Index < n.commit {
		c.world.fail("monotone", "node %d installs a snapshot of %v, but its commit index is %d", n.id, at, n.commit)
	}
	c.world.counts.Checks++
}
