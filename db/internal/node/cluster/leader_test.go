package cluster_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// afterLostAnswer returns an attempt whose outcome is unknown at first, and that fails with later from then on.
func afterLostAnswer(later *fault.Error) func(raft.ID, raft.Term) *fault.Error {
	next := fault.OutcomeUnknown(errors.New("the answer was lost"))
	next.Repeatable = true
	return func(raft.ID, raft.Term) *fault.Error {
		failed := next
		next = later
		return failed
	}
}

// An attempt with an unknown outcome may have been executed, whatever ends the later ones. A client that is told
// "nothing was changed" would execute its write twice.
func TestOutcomeStaysUnknown(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		leader := c.Leader()
		cl := partOf[cluster.Cluster](leader)
		failed := cl.AtLeader(c.Context(), afterLostAnswer(fault.Busy("the lock is taken")))
		if failed.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
			c.Errorf("after a refusal of the second attempt: %v", failed)
		}

		// The deadlines pass between two attempts, while the leader waits for a quorum, after it has stepped down, and
		// after AtLeader has given up.
		c.Network.Cut(whole.Apart(leader.Number()), 0)
		var requests sync.WaitGroup
		for timeout := time.Millisecond; timeout < 2*cl.NoLeaderWait(); timeout += cluster.RetryDelay {
			requests.Go(func() {
				ctx, cancel := context.WithTimeout(c.Context(), timeout)
				defer cancel()
				failed := cl.AtLeader(ctx, afterLostAnswer(cl.NotLeader()))
				if failed.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
					c.Errorf("with a timeout of %v: %v", timeout, failed)
				}
			})
		}
		requests.Wait()
	})
}
