//go:build verify

package verify

import (
	"path/filepath"
	"slices"
	"testing"
)

// TestRollingUpgrade upgrades three nodes one by one under writes. The mixed cluster works under an old and under a new leader.
// If the release has them, a bound user also writes to a named database, and the leaders share an encrypted archive.
func TestRollingUpgrade(t *testing.T) {
	forClients(t, func(t *testing.T, old, current programs) {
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
		for _, n := range slices.Backward(nodes) {
			n.Stop(t)
			awaitWrites(10)
			n.Program = current.rsqld
			n.start(t)
			awaitWrites(30)
			n.AwaitSuccess(t, "transfer", filepath.Base(n.Data))
			awaitWrites(30)
		}
		for _, n := range nodes {
			n.awaitUpgrade(t)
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
