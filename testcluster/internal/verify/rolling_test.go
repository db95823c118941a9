//go:build verify

package verify

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db"
)

// TestRollingUpgrade upgrades three nodes one by one under writes, returns them to the previous release, and upgrades
// them again. If that release has an older execution version, the cluster switches each time, as the manual describes.
//
// The mixed cluster works under an old and under a new leader. A bound user also writes to a named database, and the
// leaders share an encrypted archive. Each stage adds an idempotency key, and retries those of all earlier stages.
func TestRollingUpgrade(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		r, switches := startRolling(t, old), old.Execution < db.NewestExecution
		first := r.nodes[0]

		r.replaceAll(t, current)
		r.awaitExecution(t, db.NewestExecution)

		if switches {
			first.AwaitSuccess(t, "upgrade", "--back")
			r.awaitExecution(t, old.Execution)
		}
		r.replaceAll(t, old)
		first.Run(t, "verify")

		r.replaceAll(t, current)
		if switches {
			first.AwaitSuccess(t, "upgrade")
		}
		r.awaitExecution(t, db.NewestExecution)

		for database, writer := range r.writers {
			check(t, writer.input.Close())
			check(t, writer.Wait())
			for _, n := range r.nodes {
				n.in(database).checkWrites(t, writer.acknowledged(t))
			}
		}
		first.Run(t, "verify")
		first.checkDatabaseList(t, "default,,0,", "shop,1073741824,1,")
		first.verifyArchive(t)
		first.checkEncrypted(t)
	})
}

// rolling is a cluster under load whose programs are replaced.
type rolling struct {
	old   programs
	nodes []*node
	// writers has a load for each database. The key of default is empty.
	writers map[string]load
	// keys is the number of idempotency keys that each database has seen.
	keys int
}

// startRolling starts a cluster of a release, fills its databases, and starts a load in each.
func startRolling(t *testing.T, old programs) *rolling {
	first := newNode(t, old.rsqld)
	first.addArchive(t, old)
	r := &rolling{old: old, nodes: startCluster(t, first), writers: map[string]load{}}
	first.Run(t, "database", "create", shop, "--max-size", "1GB")
	clerk := first.Run(t, "user", "add", "clerk", "--database", shop)
	for database, target := range map[string]string{"": dsn(r.nodes...), shop: userDSN(clerk, r.nodes...) + concurrent} {
		old.use(t, "schema", target)
		old.use(t, "fill", target, "first")
		first.in(database).Run(t, "sql", "-c", keyedTable)
		r.writers[database] = startLoad(t, old, target)
	}
	r.retry(t, first)
	return r
}

// replaceAll gives one node after the other a program, and lets it lead. Until the last one has it, the cluster must
// use the execution version of the release.
func (r *rolling) replaceAll(t *testing.T, p programs) {
	for i, n := range slices.Backward(r.nodes) {
		n.checkExecution(t, r.old)
		n.Stop(t)
		r.awaitWrites(t, 10)
		n.Program = p.rsqld
		n.start(t)
		r.awaitWrites(t, 30)
		n.AwaitSuccess(t, "transfer", filepath.Base(n.Data))
		r.awaitWrites(t, 30)
		if i > 0 { // after the last node, a switch may interrupt reads
			r.retry(t, n)
		}
	}
}

// awaitExecution waits until all nodes use an execution version, and have executed writes with it.
func (r *rolling) awaitExecution(t *testing.T, version int) {
	for _, n := range r.nodes {
		n.awaitExecution(t, version)
	}
	r.awaitWrites(t, 30)
	r.retry(t, r.nodes[0])
}

func (r *rolling) awaitWrites(t *testing.T, count int) {
	t.Helper()
	for _, writer := range r.writers {
		writer.awaitWrites(t, count)
	}
}

// retry sends all earlier writes with a key to a node again, and a new one.
func (r *rolling) retry(t *testing.T, n *node) {
	t.Helper()
	r.keys++
	for database := range r.writers {
		n.in(database).writeKeyed(t, r.keys)
	}
}
