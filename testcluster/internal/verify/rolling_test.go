//go:build verify

package verify

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/engine"
)

// TestRollingUpgrade upgrades three nodes one by one under writes. The mixed cluster works under an old and under a new leader.
// If the release has them, a bound user also writes to a named database, and the leaders share an encrypted archive.
//
// If the release has an older execution version, the cluster switches after the last node. Otherwise no switch prevents
// a return, so the nodes also go back to the release. -short includes an early release, so that it always has a switch.
func TestRollingUpgrade(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		first := newNode(t, old.rsqld)
		if old.ArchiveKey {
			first.addArchive(t, old)
		}
		nodes := startCluster(t, first)
		writers := startWriters(t, old, nodes)
		awaitWrites := func(count int) {
			for _, writer := range writers {
				writer.awaitWrites(t, count)
			}
		}
		replace := func(n *node, program string) {
			n.checkExecution(t, old)
			n.Stop(t)
			awaitWrites(10)
			n.Program = program
			n.start(t)
			awaitWrites(30)
			n.AwaitSuccess(t, "transfer", filepath.Base(n.Data))
			awaitWrites(30)
		}
		for _, n := range slices.Backward(nodes) {
			replace(n, current.rsqld)
		}
		for _, n := range nodes {
			n.awaitUpgrade(t)
		}
		if old.Execution == engine.NewestVersion {
			first.Run(t, "verify")
			for _, n := range nodes {
				replace(n, old.rsqld)
			}
		}
		for database, writer := range writers {
			check(t, writer.input.Close())
			check(t, writer.Wait())
			for _, n := range nodes {
				n.in(database).checkWrites(t, writer.acknowledged(t))
			}
		}
		first.Run(t, "verify")
		if old.Databases {
			first.checkDatabaseList(t, "default,,0,", "shop,1073741824,1,")
		}
		if old.ArchiveKey {
			first.verifyArchive(t)
			first.checkEncrypted(t)
		}
	})
}

// startWriters fills the databases of a new cluster, and starts a load in each. The key of default is empty.
func startWriters(t *testing.T, old programs, nodes []*node) map[string]load {
	targets := map[string]string{"": dsn(nodes...)}
	if old.Databases {
		nodes[0].Run(t, "database", "create", shop, "--max-size", "1GB")
		targets[shop] = userDSN(nodes[0].Run(t, "user", "add", "clerk", "--database", shop), nodes...) + concurrent
	}
	writers := map[string]load{}
	for database, target := range targets {
		old.use(t, "schema", target)
		old.use(t, "fill", target, "first")
		writers[database] = startLoad(t, old, target)
	}
	return writers
}
