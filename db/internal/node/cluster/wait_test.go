package cluster_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A quorum confirms a new leader before that has applied the writes which its predecessor has acknowledged. A read
// must not pass them.
func TestNewLeaderLacksAcknowledgedWrite(t *testing.T) {
	var isPaused [4]atomic.Bool // by the number of the node
	pauseWrites := func(node int, config *db.Config) {
		next := db.MachineOf(config).SQLFault
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, offset int64, n int) int {
			for op == sqlite.FaultWrite && strings.HasSuffix(file, "-wal") && isPaused[node].Load() {
				time.Sleep(cluster.RetryDelay)
			}
			return next(op, file, offset, n)
		}
	}
	whole.Start(t, whole.Options{Configure: pauseWrites}, func(c *whole.Cluster) {
		former := c.Leader()
		pauseFollowers := func(is bool) {
			for _, n := range c.Nodes() {
				isPaused[n.Number()].Store(is && n != former)
			}
		}
		pauseFollowers(true)
		defer pauseFollowers(false)
		former.Exec("create table t(a)")
		c.Network.Cut(whole.Apart(former.Number()), 0)
		c.Eventually("new leader", func() bool { return c.Leader() != former })
		if partOf[cluster.Cluster](c.Leader()).HasAcknowledged(c.Context()) {
			c.Error("the new leader claims to have a write that it has not applied")
		}

		pauseFollowers(false)
		c.Eventually("leader with all writes", func() bool {
			return partOf[cluster.Cluster](c.Leader()).HasAcknowledged(c.Context())
		})
	})
}
