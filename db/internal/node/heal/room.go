package heal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
)

// A node whose own database fills its disk cannot apply the entries that would shrink it. It continues with a snapshot as soon
// as the database of the others is small enough. If the snapshot does not fit beside its database, it first drops its rows
// (engine.DropRows). It keeps its term, its vote and its log, and is quarantined until the snapshot is installed.
//
// A node drops its rows only while a snapshot is arriving, and only if a majority of the voters is ahead of it. "Ahead" orders
// all nodes, so those that are furthest ahead keep their rows, also if several nodes decide at the same time. Every applied
// entry therefore remains in the databases of a majority.

// replicaExtent describes the database of a voter that has no known fault.
type replicaExtent struct {
	node    raft.ID
	applied raft.Index
	// bytes is the size of its snapshot, and sends reports whether the voter can create one.
	bytes int64
	sends bool
}

// Extent is the row of the verb extent, see replicaExtent.
type Extent struct {
	Applied raft.Index `column:"applied"`
	Bytes   int64      `column:"bytes"`
	Sends   bool       `column:"sends"`
}

// ahead reports whether the database contains all entries of another node's. Of two equal ones, only one is ahead.
func (x replicaExtent) ahead(node raft.ID, applied raft.Index) bool {
	return x.applied > applied || x.applied == applied && x.node < node
}

// askExtents returns the extents of the other voters that answer. A program without the verb does not.
func (hl *Healer) askExtents(ctx context.Context, c raft.Configuration) []replicaExtent {
	ctx, cancel := context.WithTimeout(ctx, snapshotRequestTimeout)
	defer cancel()
	peers := slices.DeleteFunc(c.Members(), func(id raft.ID) bool {
		return id == hl.self.Node || !c.Voter(id) || !hl.endpoint.Connected(id)
	})
	extents := task.InParallel(peers, func(id raft.ID) replicaExtent {
		x, failed := cluster.QueryOne[Extent](ctx, hl.cluster, id, "extent")
		if failed != nil {
			return replicaExtent{}
		}
		return replicaExtent{node: id, applied: x.Applied, bytes: x.Bytes, sends: x.Sends}
	})
	return slices.DeleteFunc(extents, func(x replicaExtent) bool { return x.node == 0 })
}

// mayDropRows reports whether a majority of the voters is ahead of a node. Of two voters, the other one is enough.
func mayDropRows(node raft.ID, applied raft.Index, c raft.Configuration, extents []replicaExtent) bool {
	pair := len(c.Voters) == 2 && len(c.Outgoing) == 0
	return quorum.Won == quorum.Joint[raft.ID]{Incoming: c.Voters, Outgoing: c.Outgoing}.Tally(func(id raft.ID) quorum.Answer {
		if id == node && pair || slices.ContainsFunc(extents, func(x replicaExtent) bool { return x.node == id && x.ahead(node, applied) }) {
			return quorum.Granted
		}
		return quorum.Refused
	})
}

// snapshotFit tells how a snapshot fits on the disk.
type snapshotFit int

const (
	fitsBeside snapshotFit = iota
	// fitsInstead means that the node has to drop its rows. Half of the reserve must remain, or it would soon stop again.
	fitsInstead
	fitsNot
)

// fitOf returns how so many bytes of a snapshot fit on this node's disk. All holders yield before its rows do.
func (hl *Healer) fitOf(bytes int64) snapshotFit {
	hl.volume.Provide(&engine.DiskOf(hl.databases).Holders, files.AllHolders, bytes+disk.DeleteBytes)
	switch free, _, unknown := hl.volume.Space(); {
	case unknown != nil, free >= bytes+disk.DeleteBytes:
		return fitsBeside
	case hl.keeper.History.hasDispute(): // its rows may be the only right ones
	case free+hl.databases.Size() >= bytes+max(disk.DeleteBytes, hl.diskReserve/2):
		return fitsInstead
	}
	return fitsNot
}

// fittingDonors returns those donors whose snapshot this node could store, so that the others make no useless copy.
func (hl *Healer) fittingDonors(ctx context.Context, donors []raft.ID) []raft.ID {
	c := hl.replica.Status().Configuration
	extents := hl.askExtents(ctx, c)
	mayDrop := mayDropRows(hl.self.Node, hl.databases.Applied(), c, extents)
	return slices.DeleteFunc(donors, func(id raft.ID) bool {
		i := slices.IndexFunc(extents, func(x replicaExtent) bool { return x.node == id })
		if i < 0 || !extents[i].sends {
			return true
		}
		fit := hl.fitOf(extents[i].bytes - hl.arrivals.Held())
		return fit == fitsNot || fit == fitsInstead && !mayDrop
	})
}

// errRowsNeeded refuses a snapshot for which a node would have to drop rows that too few others have.
var errRowsNeeded = errors.New("the snapshot fits on the disk only instead of this node's database, which this node keeps " +
	"until a majority of the voters is ahead of it; free space on the disk, or start the other voters")

// makeRoom returns nil when the disk has space for so many bytes of a snapshot that is arriving.
func (hl *Healer) makeRoom(ctx context.Context, bytes int64) error {
	switch hl.fitOf(bytes) {
	case fitsBeside:
		return nil
	case fitsNot:
		return fmt.Errorf("the disk of node %d has no space for %s of a snapshot; delete rows and run VACUUM, "+
			"or free space on the disk, which holds %s", hl.self.Node, disk.SizeText(uint64(bytes)), hl.volume.Usage())
	}
	applied, c := hl.databases.Applied(), hl.replica.Status().Configuration
	if !mayDropRows(hl.self.Node, applied, c, hl.askExtents(ctx, c)) {
		return errRowsNeeded
	}
	return hl.quarantine.dropRows(applied)
}
