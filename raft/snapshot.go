package raft

import (
	"fmt"
	"io"

	"github.com/rsqld/rsqld/raft/internal/tracker"
)

// SnapshotMeta describes a snapshot.
type SnapshotMeta struct {
	// Base is the position in the log that the content corresponds to.
	Base
	// Size is the length of the content in bytes.
	Size int64
}

// SnapshotReader reads the content of a state machine at one moment. Later entries do not change it. The caller closes
// it.
type SnapshotReader interface {
	io.ReaderAt
	io.Closer
	Meta() SnapshotMeta
}

// Snapshotter is a Machine that supports snapshots.
type Snapshotter interface {
	Machine
	// Snapshot returns the current content. It may be called concurrently with Apply.
	Snapshot() (SnapshotReader, error)
	// Restore replaces the content with that of a snapshot. The new content is durable when Restore returns. After a
	// crash, the machine holds the old or the new content, and Base returns its position. Restore is not called
	// concurrently with Apply.
	Restore(SnapshotMeta, io.ReaderAt) error
	// Durable makes the applied entries durable and returns the newest of them. The log may drop the entries up to it.
	// Durable may be called concurrently with Apply.
	Durable() (Base, error)
}

// SendSnapshot requests that the driver sends a snapshot of its state machine to a peer. The driver must report the
// result with SnapshotSent, also after a failure.
type SendSnapshot struct{ To ID }

// SnapshotInstalled reports that a snapshot replaced the state machine. Last is the snapshot's last entry. If the log
// did not hold it, the log was emptied, and Dropped is its former last entry.
type SnapshotInstalled struct {
	Last    EntryID
	Dropped EntryID
}

func (SnapshotInstalled) event() {}

// offerSnapshot requests a snapshot for a stranded peer that answers. After a failed attempt it waits for T. It does
// not restart a transfer when the snapshot becomes old: otherwise a slow peer would never complete one.
func (n *Node) offerSnapshot(p *peer) {
	if !n.config.Snapshots || p.progress.State() != tracker.Stranded || n.now < p.snapshotAfter || !n.alive(p) {
		return
	}
	p.sending = true
	p.progress.Snapshot()
	n.out.snapshots = append(n.out.snapshots, SendSnapshot{To: p.id})
}

// SnapshotSent reports the result of a SendSnapshot. ok reports whether the peer has durably installed the snapshot or
// a newer state. The leader then probes the peer, because the peer's own answer may be lost or late.
func (n *Node) SnapshotSent(to ID, ok bool) {
	p := n.peer(to)
	if p == nil {
		return
	}
	p.sending = false
	if ok {
		p.snapshots++
	}
	if p.progress.State() != tracker.Snapshot {
		return
	}
	p.lowest, p.appendDue = false, true
	if ok {
		p.progress.ProbeAt(uint64(max(n.log.base.Index, p.snapshotFrom, p.match()) + 1))
		return
	}
	p.progress.Strand()
	p.snapshotAfter = n.now + n.answerTimeout(p)
}

// Install asks for permission to replace the state machine with a complete, verified snapshot. If it returns nil, the
// driver installs the snapshot and calls Installed. Until then, Ready returns no entries to apply, and the node does
// not campaign, but it votes and accepts entries. Install refuses a snapshot that is not newer than the commit index,
// unless NeedSnapshot is set.
func (n *Node) Install(base Base) error {
	switch at := base.Applied; {
	case n.installing != nil:
		return fmt.Errorf("%w: a snapshot up to %s is being installed", ErrBusy, n.installing.Applied)
	case at.Index <= n.log.commit && !(n.needSnapshot && at.Index >= n.log.applied):
		return fmt.Errorf("%w: snapshot up to %s, %d is committed here", ErrStale, at, n.log.commit)
	case n.diverged && !n.supersedes(at):
		return fmt.Errorf("%w: snapshot up to %s, another history ends at %s here", ErrStale, at, n.log.last)
	case n.role == Leader:
		return fmt.Errorf("%w: snapshot up to %s for the leader of term %d", ErrStale, at, n.hard.Term)
	case base.Configuration.validate() != nil || base.ConfigurationIndex > at.Index || at.Term == 0 || at.Index >= maxNumber:
		return fmt.Errorf("%w: snapshot up to %s with configuration %v of %d", ErrMalformed, at, base.Configuration,
			base.ConfigurationIndex)
	}
	n.installing = &base
	if n.role != Follower || base.Applied.Term > n.hard.Term {
		n.becomeFollower(max(n.hard.Term, base.Applied.Term), 0, "installing a snapshot")
	}
	return nil
}

// NeedSnapshot sets whether the state machine needs a snapshot although the log holds the next entries, because it
// cannot or must not apply them. Then Install also accepts snapshots between the applied and the commit index, and the
// entries after the snapshot are applied again. The installation of a snapshot resets it.
func (n *Node) NeedSnapshot(need bool) { n.needSnapshot = need }

// Installed reports the result of an installation. ok reports whether the snapshot has durably replaced the state
// machine. If the log holds the snapshot's last entry, it keeps the entries after it. Otherwise it drops all entries,
// because they follow an entry that conflicts with a committed one; if they remained, the leader would send snapshots
// repeatedly (hashicorp/raft#697). The node acknowledges the snapshot when the new base of the log is durable too
// (paper fig. 13).
func (n *Node) Installed(ok bool) {
	base := n.installing
	n.installing = nil
	if !ok || base == nil {
		return
	}
	n.needSnapshot = false
	at := base.Applied
	before := *n.configurations.activeAt(n.log.commit)
	installed := SnapshotInstalled{Last: at}
	if !n.log.holds(at) && at.Index > n.log.base.Index {
		installed.Dropped = n.log.last
		n.beginLog(base)
	}
	n.log.commit = max(n.log.commit, at.Index)
	n.log.handed, n.log.applied = max(n.log.handed, at.Index), max(n.log.applied, at.Index)
	n.emit(installed)
	if after := n.configurations.activeAt(n.log.commit); after.Index != before.Index {
		n.configurationCommitted(&before.Configuration, after)
	}
	if n.leader != 0 {
		n.promise(AppendAck{Envelope: n.to(n.leader), Match: at.Index, Expecting: n.expecting})
	}
}

// beginLog empties the log and sets the last entry of a snapshot as its base. Pending writes make no entry of the new
// log durable.
func (n *Node) beginLog(base *Base) {
	n.log.begin(base.Applied)
	for i := range n.writes {
		n.writes[i].last = 0
	}
	n.beginning, n.diverged = base, false
	n.configurations = configurations{list: []ConfigurationAt{{Index: base.ConfigurationIndex, Configuration: base.Configuration}}}
	n.configurationChanged()
	n.finishRepair()
}
