//go:build upgrade && amd64

package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// exactExpressions must have equal results on all processors. x and y are random numbers of many magnitudes.
var exactExpressions = []string{
	"x * y + x", "x / y - y", "sqrt(abs(x))", "mod(x, y)", "ceil(x)", "degrees(x)", "radians(x)", "round(x, 3)",
	"cast(x * 1e15 as integer)", "cast(cast(x as text) as real)", "printf('%.20g %e %f', x, x, y)",
	"julianday(x, 'unixepoch')", "datetime('2020-01-01', x || ' hours', 'subsec')", "json_array(x, y) ->> 0",
	"sum(x) over recent", "avg(x * y) over recent", "percent_rank() over (order by x)",
	"vector_distance_cos(json_array(x, y, 1), json_array(y, 2, x))", "vector_distance_l2(json_array(x, y), '[1,2]')",
	"geopoly_area(geopoly_regular(x, y, 2, 7))",
}

// TestArm64 compares amd64 with arm64 under qemu-user. Only inexact functions may differ. The architectures share
// no cluster, and the replay of an archive must notice a difference.
func TestArm64(t *testing.T) {
	program := filepath.Join(t.TempDir(), "rsqld")
	build := exec.Command("go", "build", "-o", program, "github.com/rsqld/rsqld")
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOARCH=arm64")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building for arm64: %v\n%s", err, out)
	}
	store := "file://" + t.TempDir()
	first := New(t, "n1", "--archive", store).Start()
	second := New(t, "n2", "--archive", store).Joins(first, first).Start()
	onArm := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		out, err := exec.CommandContext(ctx, "qemu-aarch64", append([]string{program}, args...)...).CombinedOutput()
		return string(out), err
	}
	refusedOnArm := func(says string, args ...string) {
		t.Helper()
		if out, err := onArm(args...); err == nil || !strings.Contains(out, says) {
			t.Errorf("%s on arm64 returns %v, want an error with %q: %s", args, err, says, out)
		}
	}

	const wayOut = "restore a backup in a new cluster"
	refusedOnArm(wayOut, "start", "--data", t.TempDir(), "--listen", launch.Address(t), "--join", first.Address,
		"--token", "@"+filepath.Join(first.Data, "join-token"))
	second.Stop()
	refusedOnArm(wayOut, "start", "--data", second.Data, "--listen", second.Address)
	second.Start()

	first.Exec(fmt.Sprintf(`create table number as
		with recursive n(i) as (select %d union all select (i * 1103515245 + 12345) %% 2147483648 from n limit 3000)
		select (i - 1e9) / (1 << i / 7 %% 50) as x, i %% 99991 / 7.0 + 1 as y from n`, *seed%(1<<31)),
		"create virtual table box using rtree(id, a, b); insert into box select rowid, x, x + y from number limit 500",
		"create index by_x on number(x); analyze; create table result(v)")
	for _, expression := range exactExpressions {
		first.Exec("insert into result select " + expression + " from number window recent as (rows 5 preceding)")
	}
	archivedBy(t, first, store)
	if out, err := onArm("archive", "verify", store); err != nil {
		t.Fatalf("arm64 has other results: %s", out)
	}

	const differing, otherResult = "log2(12.299)", "which linux/arm64 may round differently than linux/amd64"
	first.Exec("create table t as select 12.299 as x, "+differing+" as v", "create index i on t(log2(x))")
	archivedBy(t, first, store)
	refusedOnArm(otherResult, "archive", "verify", store)

	// The commands of arm64 still work with the archive and the backups of amd64.
	operator{t}.at(first, "archive", "snapshot")
	first.Exec("insert into result values (ln(2))")
	archivedBy(t, first, store)
	restored := filepath.Join(t.TempDir(), "restored.db")
	if out, err := onArm("archive", "restore", store, "-o", restored); err != nil {
		t.Errorf("the restore of the archive on arm64 returns %v: %s", err, out)
	}
	first.Exec("insert into result values (" + differing + ")")
	archivedBy(t, first, store)
	refusedOnArm(otherResult, "archive", "restore", store, "-o", restored+"2")

	backup := filepath.Join(t.TempDir(), "backup.db")
	operator{t}.at(first, "backup", backup)
	out, err := onArm("restore", "--yes", backup, "--addr", first.Address, "--cred", AdminOf(first))
	t.Log(out)
	harness.Must(t, err)
}
