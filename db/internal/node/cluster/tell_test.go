package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A peer may have executed a verb whose answer is lost, so the error must not tell AtLeader to send it again.
func TestVerbWithoutAnswer(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		leader := c.Leader()
		follower := partOf[cluster.Cluster](c.Follower())
		c.Network.Place(roundTrip, 0)
		// The first round trip opens the session, and the second one carries the verb.
		time.AfterFunc(roundTrip*5/4, func() { c.Network.Cut(whole.Apart(leader.Number()), 0) })
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		failed := follower.Tell(ctx, leader.DB().ID(), "self")
		if failed == nil || failed.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
			c.Errorf("Tell returns %v, want an unknown outcome", failed)
		}
	})
}
