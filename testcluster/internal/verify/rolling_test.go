//go:build verify

package verify

import (
	"path/filepath"
	"slices"
	"testing"
)

// TestRollingUpgrade upgrades three nodes one by one under writes. The mixed cluster works under an old and under a new leader.
func TestRollingUpgrade(t *testing.T) {
	forReleases(t, withClients, func(t *testing.T, old, current programs) {
		nodes := startCluster(t, old.rsqld)
		old.use(t, "schema", dsn(nodes...))
		old.use(t, "fill", dsn(nodes...), "first")
		writer := startLoad(t, old, dsn(nodes...))
		for _, n := range slices.Backward(nodes) {
			n.stop(t)
			writer.awaitWrites(t, 10)
			n.rsqld = current.rsqld
			n.start(t)
			writer.awaitWrites(t, 30)
			n.awaitSuccess(t, "transfer", filepath.Base(n.dir))
			writer.awaitWrites(t, 30)
		}
		check(t, writer.input.Close())
		writer.wait(t)
		for _, n := range nodes {
			n.checkWrites(t, writer.acknowledged(t))
		}
		nodes[0].run(t, "verify")
	})
}
