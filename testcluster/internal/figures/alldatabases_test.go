//go:build figures && linux

package figures

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// mostRestoreGrowth limits the time of `restore --all` for a database among many, relative to its time among few. It is
// higher than mostGrowth, because a whole cluster is restored rarely, and in minutes even with the most databases.
const mostRestoreGrowth = 1.6

// TestFigureAllDatabases measures the commands for all databases on three nodes, with few and with many databases that
// have a user each. The two sizes alternate.
func TestFigureAllDatabases(t *testing.T) {
	const rounds = 3
	seconds := map[int]map[string][]float64{*fewDatabases: {}, *manyDatabases: {}}
	for range rounds {
		for _, count := range []int{*fewDatabases, *manyDatabases} {
			if !t.Run(fmt.Sprint(count), func(t *testing.T) { measureAll(t, count, seconds[count]) }) {
				return
			}
		}
	}
	for _, step := range []string{"migration", "backup", "restore"} {
		growth := mostGrowth
		if step == "restore" {
			growth = mostRestoreGrowth
		}
		most := growth * float64(*manyDatabases) / float64(*fewDatabases)
		few, many := median(seconds[*fewDatabases][step]), median(seconds[*manyDatabases][step])
		fmt.Printf("figure=all_databases step=%s count=%d..%d seconds=%.2f..%.2f ratio=%.1f\n", step, *fewDatabases, *manyDatabases, few, many, many/few)
		if many/few > most {
			t.Errorf("the %s takes %.1f times as long, want at most %.0f", step, many/few, most)
		}
	}
}

func measureAll(t *testing.T, count int, seconds map[string][]float64) {
	nodes, dir := process.Trio(t), filepath.Join(t.TempDir(), "backup")
	for _, name := range process.CreateDatabases(t, nodes[0].Config(), count) {
		harness.Must(t, harness.Manage(t.Context(), nodes[0].Config(), "user", "add", "of-"+name, "database="+name))
	}
	step := func(name string, args ...string) {
		began := time.Now()
		out, code := process.RunWithin(t, 10*time.Minute, "", append(args, "--addr", nodes[0].Address, "--cred", process.AdminOf(nodes[0]))...)
		if code != 0 {
			t.Fatalf("%v exits with %d:\n%s", args, code, launch.Tail(out, 20))
		}
		seconds[name] = append(seconds[name], time.Since(began).Seconds())
	}
	step("migration", "sql", "--all-databases", "-c", "create table t(x); insert into t values(randomblob(10000))")
	step("backup", "backup", "--all", dir)
	process.KillAll(nodes)
	nodes = process.Trio(t)
	step("restore", "restore", "--all", "--yes", "--keep-tokens", dir)
}
