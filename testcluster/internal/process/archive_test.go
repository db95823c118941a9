package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// TestArchiveCommands restores an earlier state of a cluster with the commands that docs/archive.md shows: to a file, to a new
// cluster and to the running one. The leader is killed in between.
func TestArchiveCommands(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	store := fileURL(root)
	nodes := Trio(t, "--archive", store)
	for _, args := range [][]string{{"set", "sql.foreign_keys=off"}, {"user", "add", "shop", "--role", "write"}} {
		if out, code := Run(t, "", append(args, "--addr", nodes[0].Address, "--cred", AdminOf(nodes[0]))...); code != 0 {
			t.Fatalf("%v exits with %d: %s", args, code, out)
		}
	}
	nodes[0].Exec("create table t(a integer primary key, b)",
		"with recursive n(i) as (select 1 union all select i + 1 from n where i < 100) insert into t(b) select random() from n")
	const query = "select count(*) || ' ' || total(b) from t"
	want, index := nodes[0].Value(query), archivedBy(t, nodes[0], store)

	leader := LeaderOf(t, nodes...)
	leader.Kill()
	survivor := Except(nodes, leader)[0]
	survivor.Exec("delete from t where a % 2 = 0")
	archivedBy(t, survivor, store)

	dir := t.TempDir()
	run := func(code int, says string, args ...string) {
		t.Helper()
		if out, got := Run(t, "", append([]string{"archive"}, args...)...); got != code || !strings.Contains(out, says) {
			t.Fatalf("archive %v exits with %d: %s", args, got, out)
		}
	}
	run(0, "can be restored", "verify", store)
	run(2, "neither s3://", "list", "/somewhere")
	run(1, "does not contain this moment", "restore", store, "--index", "99999999", "-o", filepath.Join(dir, "x"))
	file := filepath.Join(dir, "old.sqlite")
	run(0, "after entry "+index, "restore", store, "--index", index, "-o", file)
	if info, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the restored file: %v, %v", info, err)
	}
	run(2, "exists already", "restore", store, "-o", file)

	fresh := New(t, "fresh")
	run(0, "rsqld user add shop --role write", "restore", store, "--index", index, "--data", fresh.Data)
	if got := fresh.Start().Value(query); got != want {
		t.Errorf("the new cluster has %v, want %v", got, want)
	}
	if got := fmt.Sprint(fresh.Value("pragma foreign_keys")); got != "0" {
		t.Errorf("in the new cluster, foreign_keys is %s", got)
	}
	run(0, "after entry "+index, "restore", store, "--index", index, "--yes", "--addr", survivor.Address, "--cred", AdminOf(survivor))
	if got := survivor.Value(query); got != want {
		t.Errorf("the restored cluster has %v, want %v", got, want)
	}
	archivedBy(t, survivor, store)
	run(0, "can be restored", "verify", store) // executes the restore again

	for _, p := range nodes {
		if p != leader {
			p.Kill()
		}
	}
	spans, _ := filepath.Glob(filepath.Join(root, "*", "*", "log", "*")) // the pattern is valid
	for _, path := range spans[:len(spans)-1] {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	run(0, "the log is missing entr", "list", store)
	run(1, "the log is missing entr", "verify", store)
	run(1, "the log is missing entr", "restore", store, "-o", filepath.Join(dir, "x"))
}

// archivedBy waits until an archive contains all entries that a node has applied, and returns the index of the last one.
func archivedBy(t *testing.T, p *Process, store string, flags ...string) (index string) {
	t.Helper()
	p.eventually("to find its entries in the archive", func(ctx context.Context) error {
		index = strconv.FormatInt(p.applied(ctx), 10)
		if out, code := Run(t, "", append([]string{"archive", "list", store}, flags...)...); code != 0 || !strings.Contains(out, " to "+index+" ") {
			return fmt.Errorf("entry %s is missing in %s", index, out)
		}
		return nil
	})
	return index
}

// fileURL returns the address of an archive in a directory. On Windows, a slash precedes the drive.
func fileURL(dir string) string { return "file:///" + strings.TrimPrefix(filepath.ToSlash(dir), "/") }
