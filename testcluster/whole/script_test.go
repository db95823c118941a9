package whole

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// withScriptPools runs a test with a table t and two pools of one connection each.
func withScriptPools(t *testing.T, test func(c *Cluster, pool, other *sql.DB)) {
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		c.Leader().Exec("create table t(v not null)")
		open := func() *sql.DB {
			pool := sql.OpenDB(c.Connector(driver.Config{BusyTimeout: time.Second}))
			pool.SetMaxOpenConns(1)
			return pool
		}
		pool := open()
		defer pool.Close()
		other := open()
		defer other.Close()
		test(c, pool, other)
	})
}

func execAll(c *Cluster, pool *sql.DB, texts ...string) {
	c.Helper()
	for _, text := range texts {
		if _, err := pool.Exec(text); err != nil {
			c.Fatalf("%s: %v", text, err)
		}
	}
}

// expectValues compares the committed values of t, joined by commas.
func expectValues(c *Cluster, want string) {
	c.Helper()
	rows, err := c.Leader().Query(driver.LevelLinearizable, "select coalesce(group_concat(v), '') from t")
	if err != nil || rows[0][0] != want {
		c.Errorf("the table has %v, want %q: %v", rows, want, err)
	}
}

// A script that would have ended its transaction leaves none in the pool after a deadline or a busy lock.
func TestInterruptedScriptLeavesNoTransaction(t *testing.T) {
	const inner = "insert into t values('a'); savepoint s; insert into t values('b'); release s;"
	for _, script := range []string{
		"begin;" + inner + "commit",
		"begin;" + inner + "commit; -- the end\n",
		"pragma foreign_keys=off; begin;" + inner + "end; pragma foreign_keys=on",
		"savepoint outer;" + inner + "release outer",
		"begin; insert into t values('a'); rollback",
		"begin;" + inner + "commit; begin; insert into t values('c')",
	} {
		for deadline, want := range map[time.Duration]error{
			300 * time.Millisecond: context.DeadlineExceeded, time.Minute: driver.ErrBusy,
		} {
			withScriptPools(t, func(c *Cluster, pool, other *sql.DB) {
				execAll(c, other, "begin immediate")
				ctx, cancel := context.WithTimeout(c.Context(), deadline)
				defer cancel()
				if _, err := pool.ExecContext(ctx, script); !errors.Is(err, want) {
					c.Errorf("%s returns %v, want %v", script, err, want)
				}
				execAll(c, other, "rollback")
				execAll(c, pool, "insert into t values('later')")
				expectValues(c, "later")
			})
		}
	}
}

// A program may clean up after any failed script. Its ROLLBACK succeeds, unless that would claim to undo a later write.
func TestRollbackAfterInterruptedScript(t *testing.T) {
	withScriptPools(t, func(c *Cluster, pool, other *sql.DB) {
		interrupt := func() {
			execAll(c, other, "begin immediate")
			_, err := pool.Exec("pragma foreign_keys=off; begin; savepoint s; insert into t values('a'); commit")
			if !errors.Is(err, driver.ErrBusy) {
				c.Fatalf("the script returns %v", err)
			}
			execAll(c, other, "rollback")
		}
		for _, next := range []string{"rollback; pragma foreign_keys=on", "insert into t values('later')"} {
			interrupt()
			execAll(c, pool, next)
			if _, err := pool.Exec("rollback"); err == nil {
				c.Errorf("a ROLLBACK succeeds after %q", next)
			}
		}
		interrupt()
		if _, err := pool.Exec("commit"); err == nil {
			c.Error("a COMMIT succeeds")
		}
		expectValues(c, "later")
	})
}

// A limit rolls the transaction back. If the script left it in the pool, all later statements would fail.
func TestScriptBeyondLimitLeavesNoTransaction(t *testing.T) {
	withScriptPools(t, func(c *Cluster, pool, _ *sql.DB) {
		if _, err := c.Leader().Control("set", "sql.max_rows=100"); err != nil {
			c.Fatal(err)
		}
		_, err := pool.Exec("begin; savepoint s; insert into t select value from generate_series(1, 999); commit")
		if !errors.Is(err, driver.ErrTooLarge) {
			c.Errorf("the script returns %v", err)
		}
		execAll(c, pool, "insert into t values('later')")
		expectValues(c, "later")
	})
}

// A failed script that contains the end of its transaction does not swallow the later writes of its pool.
func TestSQLErrorEndsTransactionOfScript(t *testing.T) {
	const failing = "insert into t values('a'); savepoint s; insert into t values(null);"
	for _, script := range []string{
		"begin;" + failing + "release s; commit",
		"begin;" + failing + "rollback",
		"begin; commit; begin immediate;" + failing + "end; begin",
		"savepoint outer;" + failing + "release outer",
		"begin; savepoint s; insert into t values('a'); insert into child values(1); commit",
	} {
		for _, cleanup := range []string{"select 1", "rollback"} {
			withScriptPools(t, func(c *Cluster, pool, _ *sql.DB) {
				execAll(c, pool, "create table parent(id primary key)",
					"create table child(id references parent deferrable initially deferred)")
				if _, err := pool.Exec(script); !errors.Is(err, driver.ErrConstraint) {
					c.Errorf("%s returns %v", script, err)
				}
				execAll(c, pool, cleanup, "insert into t values('later')")
				expectValues(c, "later")
			})
		}
	}
}

// As in SQLite, the program can complete the transaction of a script without an end after an SQL error.
func TestSQLErrorKeepsTransactionOfScript(t *testing.T) {
	withScriptPools(t, func(c *Cluster, pool, _ *sql.DB) {
		_, err := pool.Exec("begin; insert into t values('a'); savepoint s; insert into t values(null); release s")
		if !errors.Is(err, driver.ErrNotNull) {
			c.Errorf("the script returns %v", err)
		}
		execAll(c, pool, "insert into t values('b')")
		expectValues(c, "")
		execAll(c, pool, "commit")
		expectValues(c, "a,b")
	})
}

// After a busy lock, a program may repeat only the failed statement of a transaction that it will end itself.
func TestBusyLockKeepsTransactionOfProgram(t *testing.T) {
	const insert = "insert into t values('a');"
	for _, test := range []struct{ before, script string }{
		{script: "begin;" + insert},
		{script: "begin; savepoint s;" + insert + "release s"},
		{script: "begin; rollback; begin;" + insert},
		{before: "begin", script: insert + "commit"},
	} {
		withScriptPools(t, func(c *Cluster, pool, other *sql.DB) {
			execAll(c, other, "begin immediate")
			if test.before != "" {
				execAll(c, pool, test.before)
			}
			if _, err := pool.Exec(test.script); !errors.Is(err, driver.ErrBusy) {
				c.Errorf("%s returns %v", test.script, err)
			}
			execAll(c, other, "rollback")
			execAll(c, pool, insert)
			expectValues(c, "")
			execAll(c, pool, "commit")
			expectValues(c, "a")
		})
	}
}
