package replica

import (
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/raft"
)

// Snapshots transfers and installs snapshots. Its methods do not block.
type Snapshots interface {
	// Send sends the current content of the state machine to a peer. The result is always the event
	// Handler.SnapshotSent.
	Send(to raft.ID)
	// Restore replaces the content of the state machine (Applier.Restore). The result is the event Handler.Restored.
	Restore(raft.SnapshotMeta, io.ReaderAt)
}

// SnapshotSent reports the result of a Send: nil if the peer has durably installed the snapshot or has a newer state.
func (h *Handler) SnapshotSent(to raft.ID, err error) {
	if h.err != nil {
		return
	}
	if err != nil {
		h.log.Warn("cannot send a snapshot to a peer", "term", uint64(h.term), "peer", uint64(to), "err", err)
	}
	h.node.SnapshotSent(to, err == nil)
}

// SnapshotArrived starts the installation of a complete, verified snapshot from a peer. It returns an error if the
// snapshot is refused, and raft.ErrStale if this node has a newer state. Otherwise content must remain readable until
// Restored.
func (h *Handler) SnapshotArrived(meta raft.SnapshotMeta, content io.ReaderAt) error {
	switch {
	case h.err != nil:
		return closed(h.err)
	case h.env.Snapshots == nil:
		return fmt.Errorf("%w: the state machine of this node does not support snapshots", raft.ErrIgnored)
	}
	if err := h.node.Install(meta.Base); err != nil {
		return err
	}
	h.restoring = true
	h.env.Snapshots.Restore(meta, content)
	return nil
}

// NeedSnapshot calls raft.Node.NeedSnapshot.
func (h *Handler) NeedSnapshot(need bool) {
	if h.err == nil {
		h.node.NeedSnapshot(need)
	}
}

// Restored reports the result of an installation. The log changes after the state machine, never before it. After a
// crash between both, Rebase repairs the log.
func (h *Handler) Restored(err error) {
	if h.err != nil || !h.restoring {
		return
	}
	h.restoring = false
	if err != nil {
		h.logFailure("cannot install a snapshot", err)
	}
	h.node.Installed(err == nil)
}

// Compact removes the entries up to index from the core and returns the index up to which the durable log may be
// compacted. The effects of the entries must be durable in the state machine.
func (h *Handler) Compact(index raft.Index) raft.Index {
	if h.err != nil {
		return 0
	}
	return h.node.Compact(index)
}

// Restore replaces the content of the machine, which must be a raft.Snapshotter. It must not be called concurrently
// with Step.
func (a *Applier) Restore(meta raft.SnapshotMeta, content io.ReaderAt) error {
	machine, ok := a.machine.(raft.Snapshotter)
	if !ok {
		return errors.New("restoring a snapshot: the state machine does not support snapshots")
	}
	if a.last > meta.Applied.Index { // the machine has applied entries since the request
		return fmt.Errorf("%w: snapshot of %v, the state machine has applied %d", raft.ErrStale, meta.Applied, a.last)
	}
	if err := machine.Restore(meta, content); err != nil {
		a.failed = true
		return fmt.Errorf("restoring a snapshot of %v: %w", meta.Applied, err)
	}
	a.failed = false
	a.last = meta.Applied.Index
	a.Commit(a.last)
	a.publish()
	a.waiters.skip(a.last)
	return nil
}

// Rebase returns the write that repairs a log after a crash between the installation of a snapshot and its record in
// the log, or nil if the log contains the position of the state machine. The write removes all entries: the log ends
// before that position or holds another entry there.
//
// The removal breaks no promise of this node. The hard state keeps term and vote. The removed entries are either at or
// before the machine's position, which is committed, or they conflict with it.
func Rebase(machine raft.Base, hard raft.HardState, log raft.Log) *raft.Write {
	at := machine.Applied
	if at.Index <= log.Base.Index || at.Index <= log.Last.Index && log.TermAt(at.Index) == at.Term {
		return nil
	}
	if at.Term > hard.Term {
		hard.Term, hard.Vote = at.Term, 0
	}
	if hard.Acked.Compare(at) <= 0 {
		hard.Acked = raft.EntryID{}
	}
	return &raft.Write{Seq: 1, HardState: hard, Snapshot: &machine}
}
