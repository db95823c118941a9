//go:build verify

package verify

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestStoppedByIndex lets SQL stop a cluster of a release, and continues with each procedure of docs/recovery.md.
func TestStoppedByIndex(t *testing.T) {
	stops := func(r release.Release) bool { return r.Databases && r.Execution < 4 }
	forReleases(t, stops, func(t *testing.T, old, current programs) {
		first := newNode(t, old.rsqld)
		first.addArchive(t, old)
		nodes := startCluster(t, first)
		stopByIndex(t, nodes)

		recovered := first.sibling(t, "recovered")
		recovered.rsqld, recovered.archive = current.rsqld, nil
		check(t, os.Remove(filepath.Join(first.dir, "rsqld.sock")))
		check(t, os.CopyFS(recovered.dir, os.DirFS(first.dir)))
		_, err := try(scratch, current.rsqld, "recover", "--yes", recovered.dir)
		check(t, err)
		recovered.start(t).awaitUpgrade(t).checkRepair(t)
		recovered.stop(t)

		restored := newNode(t, current.rsqld)
		_, err = try(scratch, current.rsqld, first.archive.after("archive", "--data", restored.dir, "restore")...)
		check(t, err)
		restored.start(t).checkRepaired(t)

		for _, n := range nodes {
			n.rsqld = current.rsqld
			n.launch(t)
		}
		for _, n := range nodes {
			n.awaitSuccess(t, "health", "--ready")
			n.awaitUpgrade(t)
		}
		first.checkRepair(t)
		first.run(t, "verify")
		first.verifyArchive(t)
	})
}

// stopByIndex commits an entry that no node can apply, and ends their processes.
func stopByIndex(t *testing.T, nodes []*node) {
	first := nodes[0]
	first.run(t, "database", "create", shop)
	for _, statement := range []string{
		`CREATE TABLE "users"("id" INTEGER PRIMARY KEY, "name"); INSERT INTO "users" VALUES (1, 'first')`,
		`CREATE INDEX "users_email" ON "users"("email")`,
		`ALTER TABLE "users" ADD COLUMN "email"`,
		`INSERT INTO "users" VALUES (2, 'second', 'b')`,
	} {
		first.in(shop).run(t, "sql", "-c", statement)
	}
	first.run(t, "sql", "-c", "CREATE TABLE other AS SELECT 'kept' AS v")
	first.awaitArchive(t)
	client := spawn(t, scratch, nil, first.rsqld, "sql", "--addr", first.address, "--cred", first.credential,
		"--database", shop, "-c", failingUpdate)
	await(t, "the stop", func() error { // the followers may never learn that the entry is committed
		if !strings.Contains(first.output(t), "applying paused") {
			return errors.New("the leader applies entries")
		}
		return nil
	})
	client.kill(t)
	for _, n := range nodes {
		n.kill(t)
	}
}

const failingUpdate = `UPDATE "users" SET "email" = 'a' WHERE "id" = 1`

// checkRepair checks that the index of stopByIndex is wrong until REINDEX repairs it.
func (n *node) checkRepair(t *testing.T) {
	t.Helper()
	n.in(shop).refuses(t, "REINDEX", "sql", "-c", failingUpdate)
	n.in(shop).run(t, "sql", "-c", "REINDEX")
	n.checkRepaired(t)
}

// checkRepaired checks that a node has all acknowledged writes of stopByIndex, and a correct index.
func (n *node) checkRepaired(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT v FROM other", "kept")
	n = n.in(shop)
	n.run(t, "sql", "-c", failingUpdate)
	n.expect(t, "SELECT name, email FROM users ORDER BY id", "first,a\nsecond,b")
	n.expect(t, "PRAGMA integrity_check", "ok")
}
