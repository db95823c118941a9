package nodes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A restored row that violates a CHECK is reported as by plain SQLite, at each node and level. It is no damage.
func TestIntegrityCheckTestsConstraints(t *testing.T) {
	t.Parallel()
	file := sqliteFile(t, "create table t(a check (a > 0)); create table sound(a check (a > 0))",
		"pragma ignore_check_constraints=on", "insert into t values (-1); insert into sound values (1)")
	plain, err := sqlite.Open(file, sqlite.Options{})
	noError(t, err)
	wanted := make(map[string]string)
	for _, query := range []string{
		"pragma integrity_check", "pragma quick_check", "pragma integrity_check(t)", "pragma quick_check(sound)",
		"select * from pragma_integrity_check", "select * from pragma_quick_check('t')",
	} {
		stmt, _, err := plain.Prepare(query)
		noError(t, err)
		_, err = stmt.Step()
		noError(t, err)
		wanted[query] = "[[" + stmt.ColumnText(0) + "]]"
		noError(t, stmt.Finalize())
	}
	noError(t, plain.Close())
	if got := wanted["pragma quick_check"]; !strings.Contains(got, "CHECK constraint failed") {
		t.Fatalf("plain SQLite reports %s", got)
	}
	p := prepare(t, file)
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		admin := c.open(0)
		p.upload(t, admin)
		mustControl(t, admin, "restore", p.args...)
		mustRun(t, admin, "create table later(a)") // readers load the schema again
		levels := []driver.Level{driver.LevelLinearizable, driver.LevelStrong, driver.LevelSession, driver.LevelLocal}
		for i := range c.nodes {
			conn := c.open(i)
			for query, want := range wanted {
				for _, level := range levels {
					expect(t, conn, driver.Request{SQL: query, Level: level}, want)
				}
				for _, o := range []driver.TxOptions{{}, {ReadOnly: true}, {Immediate: true}, {Concurrent: true}} {
					noError(t, conn.BeginTransaction(t.Context(), o))
					expect(t, conn, driver.Request{SQL: query}, want)
					noError(t, conn.Rollback(t.Context()))
				}
			}
		}
		mustControl(t, admin, "verify")
		c.add(true) // its snapshot is checked
		expect(t, c.open(3), driver.Request{SQL: "select a from t", Level: driver.LevelLinearizable}, "[[-1]]")
		if health := fmt.Sprint(mustControl(t, admin, "health")); strings.Contains(health, "damage") {
			t.Errorf("health: %s", health)
		}
	})
}
