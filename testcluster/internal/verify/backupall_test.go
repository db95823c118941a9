//go:build verify

package verify

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// backupOfAll is the directory that `backup --all` has written in the state stopped.
const backupOfAll = "all"

// checkBackupOfAll restores the directory into a new cluster, whose next backup then continues it.
func (s *stores) checkBackupOfAll(t *testing.T, current programs, want map[string]string) {
	dir := filepath.Join(t.TempDir(), backupOfAll)
	copyDir(t, s.file(backupOfAll), dir)
	key := filepath.Join(dir, "databases-1", "restore.key")
	if !strings.Contains(readFile(t, key), "PRIVATE KEY") {
		t.Fatalf("%s contains no key", key)
	}
	n := restoreAll(t, current, dir)
	s.checkRestored(t, n, want)
	n.Run(t, "backup", "--all", dir, "--force")

	// The tokens prove that the restore key was read only if they fail without it.
	check(t, os.Remove(key))
	_, err := restoreAll(t, current, filepath.Dir(key)).tryAs("@"+s.file("reader.token"), "sql", "-c", "SELECT 1")
	checkRefusal(t, err, "not trusted")
}

// restoreAll returns a new cluster with the databases and the tokens of a backup.
func restoreAll(t *testing.T, p programs, dir string) *node {
	t.Helper()
	n := newNode(t, p.rsqld).start(t)
	n.Run(t, "restore", "--all", dir, "--keep-tokens", "--yes")
	return n
}

// checkArchivedKey restores a new cluster that keeps the tokens with the restore key in the archive.
func (s *stores) checkArchivedKey(t *testing.T, current programs, want map[string]string) {
	n, stored := newNode(t, current.rsqld), s.stoppedArchive()
	glob(t, stored.dir, "restore-key/*/*")
	_, err := try(scratch, n.Program, stored.after("archive", "--data", n.Data, "--keep-tokens", "restore")...)
	check(t, err)
	s.checkRestored(t, n.start(t), want)
}

// checkSuccessor opens a cluster in which the release itself has used a restore key.
func (s *stores) checkSuccessor(t *testing.T, current programs, want map[string]string) {
	n := restoreAll(t, s.old, s.file(backupOfAll))
	n.Kill()
	n.Program = current.rsqld
	s.checkRestored(t, n.start(t).awaitUpgrade(t), want)
}

// checkRestored checks that another cluster has the rows, limits, settings, users and tokens of the state stopped.
func (s *stores) checkRestored(t *testing.T, n *node, want map[string]string) {
	t.Helper()
	s.checkRows(t, n, want)
	s.checkDatabases(t, n, stopped)
	n.checkVersion4(t)
	oldShell, reader := *n, "@"+s.file("reader.token")
	oldShell.Program = s.old.rsqld
	_, err := oldShell.tryAs(reader, "sql", "-c", "SELECT * FROM times")
	check(t, err)
	_, err = n.tryAs(reader, "sql", "-c", "DELETE FROM times")
	checkRefusal(t, err, "role")
	_, err = n.tryAs("@"+s.file("revoked.token"), "sql", "-c", "SELECT 1")
	checkRefusal(t, err, "access denied")
}
