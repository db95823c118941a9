package nodes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// PRAGMA defer_foreign_keys outside of a transaction lasts as long as in plain SQLite. "|" separates requests.
func TestDeferralBeforeTransaction(t *testing.T) {
	t.Parallel()
	const (
		schema = "pragma foreign_keys=on; create table p(id integer primary key); create table c(p references p)"
		value  = "pragma defer_foreign_keys"
		rows   = "insert into c values(1)|insert into p values(1)|commit"
	)
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		plain := openPlain(t)
		if err := plain.Exec(schema); err != nil {
			t.Fatal(err)
		}
		mustRun(t, c.open(c.leader()), schema)
		for i, begin := range []string{"begin", "begin immediate", "savepoint s"} {
			conn := c.open(i)
			for _, between := range []string{
				"select 1", "select * from p", "select * from missing", "pragma foreign_keys=on", "pragma user_version",
				"pragma user_version=1", "pragma cache_size=10", value + "=off", "delete from c",
				"insert into c values(7)", "begin|commit", "begin|rollback", "begin|select 1|commit",
				"begin|insert into c values(7)|commit|rollback",
				"delete from c; " + value + "=on", value + "=on; delete from c", value + "=on; pragma foreign_keys=on",
				"begin; delete from c; commit", "begin; commit", "begin; delete from c; " + value + "=on; commit",
			} {
				all := []string{
					"delete from c; delete from p", value + "=on", between, value, begin, value, rows, value,
				}
				for n, sql := range strings.Split(strings.Join(all, "|"), "|") {
					got, err := run(t, conn, driver.Request{SQL: sql, Atomic: i != 1})
					if want := plain.Exec(sql); (err == nil) != (want == nil) {
						t.Fatalf("%s, %s: request %d, %s: got %v, want %v", between, begin, n, sql, err, want)
					}
					if sql != value {
						continue
					}
					if want := plain.row(t, sql); strings.Trim(fmt.Sprint(got), "[]") != strings.Trim(want, "[]") {
						t.Fatalf("%s, %s: request %d: the pragma is %v, want %s", between, begin, n, got, want)
					}
				}
			}
		}
	})
}
