package replica_test

import (
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/raft/replica"
)

// A fast writer can fill the log between two compactions. Work that needs the space must find it in the log at once.
func TestNewestEntriesAreExtra(t *testing.T) {
	testCluster(t, 1, func(t *testing.T, c *cluster) {
		c.withVault(1, func(config *replica.Config) {
			config.LogSizes = func() (keep, limit int64) { return logLimit, logLimit }
		})
		leader := c.leader()
		const count = 20
		for i := range count {
			c.propose(leader, bulky(i))
		}
		synctest.Wait()
		if extra, written := leader.ExtraLogBytes(), int64(count*len(bulky(0))); extra < written/2 {
			t.Errorf("%d of %d bytes are extra", extra, written)
		}
	})
}
