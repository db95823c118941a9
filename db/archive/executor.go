package archive

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// A Set keeps few files open, and each batch opens those of its entries. To open a file costs as much as hundreds of entries, so
// a batch grows with the number of databases. The largest one must not exceed the window of engine.Set.ChainAt.
const (
	leastBatch, largestBatch = 1000, 60_000
	entriesPerDatabase       = 100
	// maxQueued is the size of the entries from which they are executed in any case.
	maxQueued = 4 * partBytes
)

// executor executes the entries of spans up to the index last in large batches, and compares the results with those of the cluster.
type executor struct {
	set *engine.Set
	// base is the index of the snapshot.
	base, last raft.Index

	// queue contains the next entries, which have bytes and were archived by origin.
	queue  []raft.Entry
	bytes  int
	origin *archivepb.Origin
	// checkpoints are those that were not compared yet, and archived contains the chains of the others.
	checkpoints []checkpoint
	archived    chains
	// differing contains the databases that had other results at the newest compared checkpoint. A chain covers all
	// earlier results, so a difference that ends was one of a diverged leader.
	differing suspects
	// inexact contains the databases that may have other results on this platform.
	inexact map[model.DatabaseID]*inexactCall
	// unchecked is an inexact function that was called for a release which does not name its processor, or empty.
	unchecked string
}

// checkpoint contains the result chains of the leader at the end of a span.
type checkpoint struct {
	model.Chain
	databases []*archivepb.Chain
	span      string
}

// end returns the last entry that was added.
func (x *executor) end() raft.Index { return x.set.Applied() + raft.Index(len(x.queue)) }

// batch returns the number of entries that are executed together.
func (x *executor) batch() int {
	return min(max(len(x.set.Databases())*entriesPerDatabase, leastBatch), largestBatch)
}

// add adds the missing entries of a piece. They are executed at the latest by flush.
func (x *executor) add(ctx context.Context, span Span, piece *archivepb.Log) error {
	// Only a checkpoint at the end of a batch tells the databases apart, so the last one must be there.
	mayBeLast := len(x.checkpoints) > 0 && (piece.Chain == 0 || span.Last > x.last)
	if mayBeLast || !proto.Equal(piece.Origin, x.origin) {
		if err := x.flush(ctx); err != nil {
			return err
		}
	}
	x.origin = piece.Origin
	end := x.end()
	for _, entry := range entriesOf(piece) {
		if entry.ID.Index > end && entry.ID.Index <= x.last {
			x.queue, x.bytes = append(x.queue, entry), x.bytes+len(entry.Data)
		}
	}
	if piece.Chain != 0 || piece.Chains != nil {
		chain := model.Chain{Index: span.Last, Hash: piece.Chain}
		x.checkpoints = append(x.checkpoints, checkpoint{chain, piece.Chains, span.name})
	}
	if len(x.queue) < x.batch() && x.bytes < maxQueued {
		return nil
	}
	return x.flush(ctx)
}

// flush executes the queue.
func (x *executor) flush(ctx context.Context) error {
	for size := x.batch(); len(x.queue) > 0; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		batch := x.queue[:min(len(x.queue), size)]
		results, err := x.set.Apply(batch)
		if err != nil {
			return executionError{fmt.Errorf("executing entries %d to %d again: %w",
				batch[0].ID.Index, batch[len(batch)-1].ID.Index, older(err, x.origin))}
		}
		if err := x.noteInexact(batch, results); err != nil {
			return err
		}
		x.compare()
		// Apply has decoded the whole batch, also if it has stopped early, as it does at each new database.
		x.queue, size = x.queue[len(results):], min(max(8*len(results), leastBatch), x.batch())
	}
	x.compare() // a restore that continues may have had nothing to execute
	x.queue, x.bytes = nil, 0
	return nil
}

// compare compares the chains of the executed entries. One that the Set does not know is covered by the next one.
func (x *executor) compare() {
	var differs *checkpoint
	for ; len(x.checkpoints) > 0 && x.checkpoints[0].Index <= x.set.Applied(); x.checkpoints = x.checkpoints[1:] {
		c := &x.checkpoints[0]
		x.archived.add(c.databases)
		switch own, known := x.set.ChainAt(c.Index); {
		case !known || c.Hash == 0:
		case own == c.Chain:
			differs, x.differing = nil, nil
			x.confirmInexact(c.Index, nil)
		default:
			differs = c
		}
	}
	if differs != nil {
		x.differing = x.blame(differs)
		x.confirmInexact(differs.Index, x.differing)
	}
}

// blame returns the databases that may cause the difference at a checkpoint. If the spans have no chains of databases,
// these are all that were written after the snapshot.
func (x *executor) blame(c *checkpoint) suspects {
	why := fmt.Errorf("the results differ from those of the cluster up to entry %d (%s)", c.Index, c.span)
	some, all := suspects{}, suspects{}
	for id, own := range x.set.Chains() {
		all[id] = why
		if hash, known := x.archived[id]; hash != own.Hash && (known || own.Index > x.base) {
			some[id] = why
		}
	}
	if len(some) == 0 {
		return all
	}
	return some
}
