package sqlite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// treeUse opens a database with 8 MB of random keys, and returns a function that executes SQL with a small cache. That
// returns the pages written to temporary files, and the most memory that the connection has taken for it.
func treeUse(t *testing.T, o Options, account *memory.Account) func(sql string) (pages int, most int64) {
	path := tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())),
		"CREATE TABLE t AS SELECT randomblob(800) k FROM generate_series(1, 10000)")
	written := 0
	o.CacheBytes, o.TempDir, o.Memory = 1<<20, t.TempDir(), account
	o.Fault = func(op FaultOp, file string, _ int64, bytes int) int {
		if op == FaultWrite && file == "" {
			written += bytes / PageSize
		}
		return 0
	}
	c := mustOpen(t, path, o)
	return func(sql string) (_ int, most int64) {
		written = 0
		before := account.Used()
		c.SetProgress(100, func() bool {
			most = max(most, account.Used()-before)
			return false
		})
		mustExec(t, c, sql)
		return written, most
	}
}

// Each of these trees has over 2,000 pages. SQLite writes one whenever its cache grows.
func TestTreeCachesGrow(t *testing.T) {
	budget := memory.New(1 << 30)
	for name, use := range map[string]func(string) (int, int64){
		"reader": treeUse(t, ReaderOptions(), &budget.Requests),
		"writer": treeUse(t, WriterOptions(NewClock()), &budget.Writer),
	} {
		for _, sql := range []string{
			"SELECT count(DISTINCT k) FROM t",
			"SELECT count(*) FROM t WHERE k IN (SELECT substr(k, 1) FROM t)",
			"SELECT k FROM t ORDER BY k LIMIT 1 OFFSET 9000",
			"SELECT count(*) FROM t a JOIN t b USING (k)",
		} {
			if pages, _ := use(sql); pages > 30 {
				t.Errorf("on the %s, %s writes %d temporary pages", name, sql, pages)
			}
		}
	}
}

func TestDatabaseCachesStay(t *testing.T) {
	use := treeUse(t, WriterOptions(NewClock()), &memory.New(1<<30).Writer)
	for _, sql := range []string{"UPDATE t SET k = randomblob(800)", "CREATE TEMP TABLE c AS SELECT k FROM t"} {
		if _, most := use(sql); most > 6<<20 {
			t.Errorf("%s takes %d bytes", sql, most)
		}
	}
}

// Trees that together would fill the memory succeed, and leave most of it to others.
func TestManyTreesLeaveRoom(t *testing.T) {
	budget := memory.New(160 << 20)
	var counts []string
	for i := range 4 {
		counts = append(counts, fmt.Sprintf("count(DISTINCT substr(k, %d))", i+1))
	}
	pages, most := treeUse(t, ReaderOptions(), &budget.Requests)("SELECT " + strings.Join(counts, ", ") + " FROM t")
	if pages < 1000 || most > budget.Capacity()/3 {
		t.Errorf("the trees write %d pages, and take %d of %d bytes", pages, most, budget.Capacity())
	}
}
