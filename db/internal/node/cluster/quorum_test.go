package cluster_test

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A node without a quorum cannot know what the cluster has committed. It must not claim to have caught up.
func TestCatchUpWithoutQuorum(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		leader := c.Leader()
		c.Network.Cut(whole.Apart(leader.Number()), 0)
		failed := partOf[cluster.Cluster](leader).CatchUp(c.Context())
		if failed == nil || !failed.NotExecuted() {
			c.Errorf("CatchUp returns %v, want an error that lets the request wait for the next leader", failed)
		}
	})
}

// Only a quorum can tell that the cluster lacks an entry which a client has seen. A node that is merely cut off must
// not tell a client that its writes may be lost.
func TestClientAheadWithoutQuorum(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		follower := c.Follower()
		progress := partOf[cluster.Progress](follower)
		ahead := follower.DB().Status().Raft.Applied + 1000
		refused := progress.RefuseAhead(c.Context(), ahead)
		if refused == nil || refused.Class != sqlpb.Class_CLASS_GONE {
			c.Errorf("with a quorum, RefuseAhead returns %v, want the class gone", refused)
		}
		c.Network.Cut(whole.Apart(follower.Number()), 0)
		refused = progress.RefuseAhead(c.Context(), ahead)
		if refused != nil {
			c.Errorf("without a quorum, RefuseAhead returns %v", refused)
		}
	})
}
