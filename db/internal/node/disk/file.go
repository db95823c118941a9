package disk

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// reportDelay is the time in which a node learns of new space at a peer: one interval until the peer checks its disk,
	// about another one until it reports a small change, and a margin for the network.
	reportDelay = 5 * SpaceInterval / 2
	// reportPoll is the time between two looks at the reports during that time.
	reportPoll = 50 * time.Millisecond
)

// AwaitFileSpace returns an error if a connected voter has too little space for a new file of this size. A full learner
// only falls behind, as after any other write. It waits for newer reports before it names a peer, because a user who
// has just freed space there repeats the command at once.
func (m *Monitor) AwaitFileSpace(ctx context.Context, size uint64) *fault.Error {
	if failed := m.checkFileSpace(size, m.self.Node); failed != nil {
		return failed
	}
	for since := time.Now(); ; {
		failed := m.checkFileSpace(size, m.replica.Status().Configuration.Voters...)
		if failed == nil || time.Since(since) > reportDelay {
			return failed
		}
		select {
		case <-time.After(reportPoll):
		case <-ctx.Done():
			return fault.Ended(ctx)
		}
	}
}

// checkFileSpace returns an error for the first of the members that has reported too little space for a file.
func (m *Monitor) checkFileSpace(size uint64, members ...raft.ID) *fault.Error {
	for _, id := range members {
		if s := m.SpaceOf(id); s.Free > 0 && s.Free < size+s.Reserve {
			roundedUp := size + 1<<20 - 1
			return &fault.Error{Class: sqlpb.Class_CLASS_DISK_FULL, Code: fault.CodeFull, Extended: fault.CodeFull, Unchanged: true, Message: fmt.Sprintf(
				fault.FullText+"the file has %s, but %s; free space on its disk, or remove the node",
				SizeText(roundedUp), m.describe(id, s))}
		}
	}
	return nil
}
