package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// verify implements the verb by which every member hashes its content as of one entry.
func (c *caller) verify(ctx context.Context, term raft.Term, _ []string) (*session.Table, *fault.Error) {
	var hashed atomic.Int64
	defer c.session.Enter(func() *sqlpb.Progress {
		return &sqlpb.Progress{Stage: "hashing on all nodes", Unit: "rows", Done: hashed.Load()}
	})()
	rows, failed := c.admin.verifier.Run(ctx, term, &hashed)
	return &session.Table{Columns: []string{"id", "name", "index", "hash", "rows", "seconds", "state"}, Rows: rows}, failed
}

// verified implements the verb by which a peer queries the progress of this node.
func (c *caller) verified(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[1], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[1])
	}
	row, failed := c.admin.verifier.Progress(ctx, args[0], raft.Index(index))
	if failed != nil {
		return nil, failed
	}
	return &session.Table{Columns: []string{"hash", "rows", "applied", "seconds", "why"}, Rows: [][]any{row}}, nil
}

// chain implements the verb by which a peer requests this node's chain at an index. The result is empty if the chain is
// unknown.
func (c *caller) chain(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	at, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	t := &session.Table{Columns: []string{"chain"}}
	if chain, kept := c.admin.databases.ChainAt(raft.Index(at)); kept {
		t.Rows = [][]any{{int64(chain.Hash)}}
	}
	return t, nil
}

// doubt implements the verb by which a peer asks whether this node has a doubtful error at an index.
func (c *caller) doubt(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	at, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	return &session.Table{Columns: []string{"code"}, Rows: c.admin.judge.Testify(raft.Index(at))}, nil
}

// snapshot implements the verb by which a peer requests a snapshot of an index or a later one. The answer confirms the
// request and precedes the snapshot.
func (c *caller) snapshot(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	return &session.Table{}, c.admin.healer.OfferSnapshot(c.session.Peer, raft.Index(index))
}

// extent implements the verb by which a peer requests this node's replicaExtent.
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
	var sends int64
	if fits && ad.replica.ApplyErr() == nil {
		sends = 1
	}
	return &session.Table{Columns: []string{"applied", "bytes", "sends"}, Rows: [][]any{{int64(applied), bytes, sends}}}, nil
}

// copyDatabase implements the verb by which a peer requests the named database with an ID, as of an index or a later one. The
// first result is its last entry and its size, and the second one its pieces. See heal.Repairer.
func (c *caller) copyDatabase(ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame {
	database, err := strconv.ParseUint(args[0], 10, 63)
	index, other := strconv.ParseUint(args[1], 10, 63)
	if err != nil || other != nil || database == uint64(engine.DefaultID) {
		return fault.Frame(id, fault.Protocol("%.64q are not the id of a named database and an index", args))
	}
	image, failed := c.admin.healer.CopyOf(ctx, engine.DatabaseID(database), raft.Index(index))
	if failed != nil {
		return fault.Frame(id, failed)
	}
	x, meta := &export{caller: c, id: id, out: c.session.NewOutput(id, true)}, image.Meta()
	err = x.out.SendColumns("index", "bytes")
	if err == nil {
		err = x.out.SendRow(int64(meta.Applied.Index), meta.Size)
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
