package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/archive/archivepb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

var errDiverged = errors.New("the results differ from those of the cluster: the archive or this program is damaged")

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
	set  *engine.Set
	last raft.Index

	// queue contains the next entries, which have bytes and were archived by origin.
	queue  []raft.Entry
	bytes  int
	origin *archivepb.Origin
	// chains are those of the cluster after some of them.
	chains []engine.Chain
}

// end returns the last entry that was added.
func (x *executor) end() raft.Index { return x.set.Applied() + raft.Index(len(x.queue)) }

// batch returns the number of entries that are executed together.
func (x *executor) batch() int {
	return min(max(len(x.set.Databases())*entriesPerDatabase, leastBatch), largestBatch)
}

// add adds the missing entries of a piece. They are executed at the latest by flush.
func (x *executor) add(ctx context.Context, piece *archivepb.Log) error {
	if piece.Origin.GetProgram() != x.origin.GetProgram() {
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
	if piece.Chain != 0 {
		x.chains = append(x.chains, engine.Chain{Index: raft.Index(piece.First) + raft.Index(len(piece.Entries)-1), Hash: piece.Chain})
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
		if err == nil {
			err = x.compare()
		}
		if err != nil {
			return fmt.Errorf("executing entries %d to %d again: %w", batch[0].ID.Index, batch[len(batch)-1].ID.Index, older(err, x.origin))
		}
		// Apply has decoded the whole batch, also if it has stopped early, as it does at each new database.
		x.queue, size = x.queue[len(results):], min(max(8*len(results), leastBatch), x.batch())
	}
	x.queue, x.bytes = nil, 0
	return nil
}

// compare compares the chains of the executed entries. One that the Set does not know is covered by the next one.
func (x *executor) compare() error {
	for ; len(x.chains) > 0 && x.chains[0].Index <= x.set.Applied(); x.chains = x.chains[1:] {
		if own, known := x.set.ChainAt(x.chains[0].Index); known && own != x.chains[0] {
			return errDiverged
		}
	}
	return nil
}
