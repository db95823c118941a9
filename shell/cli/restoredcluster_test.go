package cli

import (
	"path/filepath"
	"testing"
)

// No detour through another cluster or authority brings back a token that a cluster has ended.
func TestEndedTokensStayInvalid(t *testing.T) {
	const restore = "restore --all --yes --keep-tokens "
	old, restored, later := newOperator(t, 0), newOperator(t, 0), t.TempDir()
	old.withDatabases("default")
	ann := old.token("user add ann")
	first := savedFrom(old)
	restored.must(restore + first)
	restored.must("backup --all " + later)
	staysInvalid := func(o operator, dir, token string) {
		t.Helper()
		_, said := o.must(restore + dir)
		mustContain(t, said, "the saved tokens of ann")
		o.fails("sql"+token+readName, 2, "revoked")
	}
	old.must("user revoke ann")
	staysInvalid(old, later, ann)

	// The rotation ends one of the two tokens of the user.
	restored.must("ca rotate")
	restored.must("user token ann")
	restored.must("backup --all --force " + later)
	third := newOperator(t, 0)
	third.must(restore + later)
	third.must("backup --all --force " + later)
	restored.must("ca rotate --finish --force")
	staysInvalid(restored, first, ann)
	staysInvalid(restored, later, ann)
}

// The nightly backup of a cluster that was restored in part deletes no row of the lost one.
func TestBackupOfFormerClusterRemains(t *testing.T) {
	old, restored := newOperator(t, 0), newOperator(t, 0)
	old.withDatabases("default", "shop")
	old.must("user add ann --database shop")
	dir := savedFrom(old)
	restored.must("restore --all --yes --keep-tokens --match shop " + dir)
	_, said := restored.must("backup --all --force " + dir)
	kept := filepath.Join(dir, "databases-1")
	mustContain(t, said, "remains in "+kept)
	restored.must("backup --all --force " + dir)
	restored.fails("backup --all --force "+kept, 1, "of another cluster")
	restored.must("restore --all --yes --keep-tokens " + kept)
	restored.prints("sql"+readName, "default\n")

	writeFile(t, kept, "restore.key", "damaged")
	restored.fails("restore --all --yes --keep-tokens "+kept, 1, "restore.key was damaged or changed")
}
