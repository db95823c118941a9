//go:build verify

package verify

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// servedVersion is the first execution version under which the checkout accepts writes.
const servedVersion = 11

func needsStop(r release.Release) bool { return !r.StoresOnly && r.Execution < servedVersion }

// writeSkippedBlob stores a blob that the condition of an index skips up to execution version 11, and matches later.
func (n *node) writeSkippedBlob(t *testing.T, execution int) {
	t.Helper()
	script := `CREATE TABLE doc(id INTEGER PRIMARY KEY, tags);
CREATE INDEX stale ON doc(id) WHERE tags NOT LIKE '%keep%';
INSERT INTO doc(tags) VALUES (CAST('keep' AS BLOB))`
	if execution == 11 { // its sessions match blobs by default, and then refuse this row
		script = "PRAGMA like_blobs=off;" + script
	}
	n.Run(t, "sql", "-c", script)
}

// TestStopAll kills all nodes of an old release under writes, and starts only the voters with the checkout. They must
// accept writes without the learner, and not under the old rules. The learner is refused until it has the new program.
// A blob then holds the cluster at servedVersion, where the write that repairs it must succeed.
func TestStopAll(t *testing.T) {
	isOld := func(r release.Release) bool { return !r.StoresOnly && r.Execution <= servedVersion }
	forReleases(t, isOld, func(t *testing.T, old, current programs) {
		first := newNode(t, old.rsqld)
		first.addArchive(t, old)
		voters := startCluster(t, first)
		learner := first.sibling(t, "learner").join(t, first, filepath.Join(first.Data, "join-token"), "--learner")
		old.use(t, "schema", dsn(voters...))
		first.writeSkippedBlob(t, old.Execution)
		writer := startLoad(t, old, dsn(voters...))
		writer.awaitWrites(t, 50)
		for _, n := range append(voters, learner) {
			n.Kill()
		}
		writer.Kill()

		for _, n := range voters {
			n.Program = current.rsqld
			n.launch(t)
		}
		first.AwaitSuccess(t, "sql", "-c", "CREATE TABLE IF NOT EXISTS later AS SELECT uuid4() AS v")
		for _, n := range voters {
			n.AwaitSuccess(t, "health", "--ready")
			n.awaitExecution(t, servedVersion) // the next version waits for the learner
			n.checkWrites(t, writer.acknowledged(t))
		}

		if needsStop(old.Release) {
			checkOldLearner(t, learner, voters)
		}
		learner.Program = current.rsqld
		learner.start(t)
		launch.Await(t, "the warning about the blob", func() error {
			if out, err := first.Try("status"); !strings.Contains(fmt.Sprint(out, err), `"doc"`) {
				return fmt.Errorf("status does not name the table: %s%v", out, err)
			}
			return nil
		})
		first.awaitExecution(t, servedVersion)
		first.Run(t, "sql", "-c", "DROP INDEX stale")
		learner.awaitUpgrade(t)
		learner.checkWrites(t, writer.acknowledged(t))
		first.Run(t, "verify")
		first.verifyArchive(t)
	})
}

// checkOldLearner starts a learner whose program is too old, and waits until a voter names the way out.
func checkOldLearner(t *testing.T, learner *node, voters []*node) {
	learner.launch(t)
	defer learner.Kill()
	launch.Await(t, "the refusal of the old program", func() error {
		for _, n := range voters {
			if strings.Contains(n.Log.String(), "take a backup, stop all nodes") {
				return nil
			}
		}
		return errors.New("no voter names the steps")
	})
}

// TestHeldBelowServedVersion starts a cluster that cluster.upgrade=manual holds at an old execution version. It reads,
// and names the command after which it writes.
func TestHeldBelowServedVersion(t *testing.T) {
	forReleases(t, needsStop, func(t *testing.T, old, current programs) {
		n := newNode(t, old.rsqld).start(t)
		n.Run(t, "sql", "-c", "CREATE TABLE kept AS SELECT 'before' AS v")
		n.Run(t, "set", "cluster.upgrade=manual")
		n.Stop(t)

		n.Program = current.rsqld
		n.launch(t, "--name", "renamed")
		n.AwaitSuccess(t, "sql", "-c", "SELECT v FROM kept")
		const write, remedy = "INSERT INTO kept VALUES ('after')", "rsqld set cluster.upgrade=auto"
		n.refuses(t, remedy, "sql", "-c", write)
		if _, err := n.Try("health", "--ready"); err == nil {
			t.Error("the node is ready, although it accepts no writes")
		}
		n.checkExecution(t, old)
		joiner := n.sibling(t, "joiner")
		joiner.Program = old.rsqld
		joiner.launch(t, "--join", n.Address, "--token", "@"+filepath.Join(n.Data, "join-token"))
		launch.Await(t, "the refusal of the old program", func() error {
			if !strings.Contains(joiner.Log.String(), "a release that is too old") {
				return errors.New("the joining node has not been refused")
			}
			return nil
		})
		if strings.Contains(n.Log.String(), "published a new name") {
			t.Error("the node has changed its name under the old rules")
		}

		n.Run(t, "set", "cluster.upgrade=auto")
		n.awaitUpgrade(t).Run(t, "sql", "-c", write)
		n.expect(t, "SELECT v FROM kept", "before\nafter")
		n.Run(t, "upgrade", "--back")
		n.refuses(t, "restore a backup", "upgrade", "--back")
	})
}

// TestCommandAtOldNode runs the command of the checkout at a node that was not restarted yet. Whichever options that
// node ignores, nobody gets or loses more rights than the command names.
func TestCommandAtOldNode(t *testing.T) {
	forReleases(t, needsStop, func(t *testing.T, old, current programs) {
		n := newNode(t, old.rsqld).start(t)
		token := strings.TrimSpace(n.Run(t, "user", "add", "ann"))
		n.Program = current.rsqld
		_, err := n.Try("user", "token", "ann", "--role", "read", "-o", filepath.Join(t.TempDir(), "ann.pem"))
		checkRefusal(t, err, "a certificate has the role and the lifetime of its user")
		if _, err := n.Try("user", "revoke", "ann", "--label", "unknown"); err == nil {
			t.Error("the revocation of an unknown label succeeds")
		}
		if _, err := n.tryAs(token, "sql", "-c", "SELECT 1"); err != nil {
			t.Errorf("the token without that label has ended: %v", err)
		}
	})
}
