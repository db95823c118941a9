package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// verify implements the verb by which every member hashes its content as of one entry.
func (c *caller) verify(ctx context.Context, term raft.Term, _ []string) (*session.Table, *fault.Error) {
	var hashed atomic.Int64
	defer c.session.Enter(func() *sqlpb.Progress {
		return &sqlpb.Progress{Stage: "hashing on all nodes", Unit: "rows", Done: hashed.Load()}
	})()
	members, failed := c.admin.verifier.Run(ctx, term, &hashed)
	return rows.Encode(members...), failed
}

// atIndex calls answer with an argument that must be an index.
func atIndex(arg string, answer func(raft.Index) (*session.Table, *fault.Error)) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(arg, 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", arg)
	}
	return answer(raft.Index(index))
}

// compare implements the verb by which a peer asks for a verification after an index.
func (c *caller) compare(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[0], func(index raft.Index) (*session.Table, *fault.Error) {
		return &session.Table{}, c.admin.verifier.Begin(ctx, term, index)
	})
}

// verified implements the verb by which a peer queries the progress of this node.
func (c *caller) verified(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[1], func(index raft.Index) (*session.Table, *fault.Error) {
		progress, failed := c.admin.verifier.Progress(ctx, args[0], index)
		return rows.Encode(progress), failed
	})
}

// chain implements the verb by which a peer requests the sum of this node's result chains at an index.
func (c *caller) chain(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[0], func(index raft.Index) (*session.Table, *fault.Error) {
		return rows.Encode(c.admin.healer.SumAt(index)...), nil
	})
}

// chains implements the verb by which a peer requests the result chain of each database at an index.
func (c *caller) chains(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[0], func(index raft.Index) (*session.Table, *fault.Error) {
		return rows.Encode(c.admin.healer.ChainsAt(index)...), nil
	})
}

// doubt implements the verb by which a peer asks whether this node has a doubtful error at an index.
func (c *caller) doubt(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[0], func(index raft.Index) (*session.Table, *fault.Error) {
		return c.admin.judge.Testify(index).Table(), nil
	})
}

// snapshot implements the verb by which a peer requests a snapshot of an index or a later one. The answer confirms the
// request and precedes the snapshot.
func (c *caller) snapshot(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	return atIndex(args[0], func(index raft.Index) (*session.Table, *fault.Error) {
		return &session.Table{}, c.admin.healer.OfferSnapshot(c.session.Peer, index)
	})
}

// hashes implements the verb by which a peer requests the hash of each database in a verification.
func (c *caller) hashes(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	votes, failed := c.admin.verifier.Votes(args[0])
	return rows.Encode(votes...), failed
}

// healings implements the verb by which a peer requests this node's recent healings and divergences.
func (c *caller) healings(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return rows.Encode(c.admin.healer.Incidents()...), nil
}

// extent implements the verb by which a peer requests this node's heal.Extent.
func (c *caller) extent(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	ad := c.admin
	applied := ad.databases.Applied() // before the quarantine is read, which begins before the rows are dropped
	if err := cmp.Or(ad.databases.Quarantined(), ad.engine.Damage()); err != nil {
		return nil, fault.Busy(fmt.Sprintf("this node has no usable database: %v", err))
	}
	bytes, fits, err := ad.databases.SnapshotSize()
	if err != nil {
		return nil, fault.FromEngine(err)
	}
	return rows.Encode(heal.Extent{Applied: applied, Bytes: bytes, Sends: fits && ad.replica.ApplyErr() == nil}), nil
}

// release implements the verb by which the leader asks for a number of free bytes on this node's disk.
func (c *caller) release(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	free, err := strconv.ParseUint(args[0], 10, 62)
	if err != nil {
		return nil, fault.Protocol("%.40q is not a size in bytes", args[0])
	}
	return rows.Encode(c.admin.disk.Release(int64(free), disk.Purpose(args[1]))), nil
}

// copyDatabase implements the verb by which a peer requests the named database with an ID, as of an index or a later one. The
// first result is its last entry and its size, and the second one its pieces. See heal.Repairer.
func (c *caller) copyDatabase(ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame {
	database, err := strconv.ParseUint(args[0], 10, 63)
	index, other := strconv.ParseUint(args[1], 10, 63)
	if err != nil || other != nil || database == uint64(model.DefaultID) {
		return fault.Frame(id, fault.Protocol("%.64q are not the id of a named database and an index", args))
	}
	image, failed := c.admin.healer.CopyOf(ctx, model.DatabaseID(database), raft.Index(index))
	if failed != nil {
		return fault.Frame(id, failed)
	}
	x, meta := &export{caller: c, id: id, out: c.session.NewOutput(id, true)}, image.Meta()
	err = x.out.SendColumns(rows.Columns[heal.CopyHead]()...)
	if err == nil {
		err = x.out.SendRow(rows.Values(heal.CopyHead{Index: meta.Applied.Index, Bytes: meta.Size})...)
	}
	if err == nil {
		err = x.out.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: id, More: true}}}, false)
	}
	if err == nil {
		err = x.sendPieces(ctx, io.NewSectionReader(image, 0, meta.Size))
	}
	if err == nil {
		err = x.out.Flush(false)
	}
	if err := errors.Join(err, image.Close()); err != nil {
		return fault.Frame(id, x.clientError(ctx, "copy", err))
	}
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: id}}}
}
