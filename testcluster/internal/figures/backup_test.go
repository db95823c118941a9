//go:build figures

package figures

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// randomKeys is the number of rows of randomKeysFile, which then has about 300 MB.
const randomKeys = 1_200_000

// randomKeysFile returns a database with an index on random values. The index exceeds all page caches of SQLite.
func randomKeysFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "indexed.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	harness.Must(t, err)
	harness.Must(t, conn.Exec(fmt.Sprintf(`create table t(id integer primary key, k text, filler blob);
		insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < %d)
			select i, hex(randomblob(16)), randomblob(160) from n;
		create index by_k on t(k)`, randomKeys)))
	harness.Must(t, conn.Close())
	return path
}

// TestFigureBackup compares the time of a checked backup with that of verify on three nodes. RSQLD_FILE is the path of
// another database.
func TestFigureBackup(t *testing.T) {
	file := os.Getenv("RSQLD_FILE")
	if file == "" {
		file = randomKeysFile(t)
	}
	found, err := os.Stat(file)
	harness.Must(t, err)
	nodes := process.Trio(t)
	leader := process.LeaderOf(t, nodes...)
	seconds := func(args ...string) float64 {
		began := time.Now()
		args = append(args, "--addr", leader.Address, "--cred", process.AdminOf(leader))
		if out, code := process.RunWithin(t, 20*harness.Patience, "", args...); code != 0 {
			t.Fatalf("%s exits with %d:\n%s", args[0], code, out)
		}
		return time.Since(began).Seconds()
	}
	restore := seconds("restore", "--yes", file)
	process.Settle(t, nodes...)
	target := filepath.Join(t.TempDir(), "backup.db")
	verify := seconds("verify")
	quick := seconds("backup", "--quick", target)
	harness.Must(t, os.Remove(target))
	backup := seconds("backup", target)
	fmt.Printf("figure=backup bytes=%d restore=%.1f verify=%.1f quick=%.1f backup=%.1f ratio=%.2f\n",
		found.Size(), restore, verify, quick, backup, backup/verify)
	if backup > 3*verify {
		t.Errorf("a backup takes %.2f times as long as verify, want at most 3", backup/verify)
	}
}
