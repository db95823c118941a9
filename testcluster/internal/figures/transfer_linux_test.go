//go:build figures

package figures

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// usedByChildren returns the processor time of the ended children of this process.
func usedByChildren(t *testing.T) time.Duration {
	var usage syscall.Rusage
	harness.Must(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// indexedFile creates a database whose tables have an index and rows of about 250 bytes.
func indexedFile(t *testing.T, tables, rows int) string {
	path := filepath.Join(t.TempDir(), "source.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	harness.Must(t, err)
	defer conn.Close()
	harness.Must(t, conn.Exec("begin"))
	for i := range tables {
		harness.Must(t, conn.Exec(fmt.Sprintf(`create table t%d(id integer primary key, number, filler);
			insert into t%[1]d with recursive n(i) as (select 1 union all select i + 1 from n where i < %d)
			select i, i * 7919 %% 100003, hex(randomblob(108)) from n; create index i%[1]d on t%[1]d(number)`, i, rows)))
	}
	harness.Must(t, conn.Exec("commit"))
	return path
}

// transferCosts returns the processor time of the client and the node for each command.
func transferCosts(t *testing.T, tables, rows int) map[string]time.Duration {
	source := indexedFile(t, tables, rows)
	dir, costs := t.TempDir(), make(map[string]time.Duration)
	measure := func(name string, node *process.Process, args ...string) {
		before := process.CPU(t, node) + usedByChildren(t)
		if out, code := process.RunWithin(t, 20*harness.Patience, "", append(args, "--addr", node.Address, "--cred", process.AdminOf(node))...); code != 0 {
			t.Fatalf("%s exits with %d:\n%s", name, code, out)
		}
		costs[name] = process.CPU(t, node) + usedByChildren(t) - before
	}
	first := process.New(t, "first").Start()
	measure("restore", first, "restore", "--yes", source)
	measure("backup", first, "backup", filepath.Join(dir, "b.sqlite"))
	measure("dump", first, "dump", filepath.Join(dir, "d.sql"))
	first.Kill()
	second := process.New(t, "second").Start()
	measure("load", second, "sql", "-f", filepath.Join(dir, "d.sql"))
	if got := second.Value(fmt.Sprintf("select count(*) from t%d", tables-1)); got != int64(rows) {
		t.Errorf("the last table has %v rows", got)
	}
	second.Kill()
	return costs
}

// TestFigureTransfer measures how the processor time of dump, load, backup and restore grows from 200 to 2,000 tables of 100
// rows, and from 30 to 300 MB in one table.
func TestFigureTransfer(t *testing.T) {
	for name, sizes := range map[string][2][2]int{"tables": {{200, 100}, {2000, 100}}, "bytes": {{1, 120_000}, {1, 1_200_000}}} {
		t.Run(name, func(t *testing.T) {
			small, large := transferCosts(t, sizes[0][0], sizes[0][1]), transferCosts(t, sizes[1][0], sizes[1][1])
			for _, command := range []string{"dump", "load", "backup", "restore"} {
				ratio := large[command].Seconds() / small[command].Seconds()
				fmt.Printf("figure=transfer of=%s command=%s small=%.2f large=%.2f ratio=%.1f\n", name, command, small[command].Seconds(), large[command].Seconds(), ratio)
				if ratio > 13 {
					t.Errorf("%s takes %.1f times as long for ten times the %s", command, ratio, name)
				}
			}
		})
	}
}
