package nodes_test

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// readThenWrite runs a transaction once. It reads one table, thinks, and stores a value in a table.
func readThenWrite(pool *sql.DB, read string, think time.Duration, written string, value int) (seen int, err error) {
	tx, err := pool.Begin()
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	if err := tx.QueryRow("select v from " + read + " where id = 1").Scan(&seen); err != nil {
		return 0, err
	}
	time.Sleep(think)
	if _, err := tx.Exec("update "+written+" set v = ? where id = 1", value); err != nil {
		return seen, err
	}
	return seen, tx.Commit()
}

// After many transactions that each keep to one table, two clients each read their table, wait, and write the other
// one. Default transactions must both commit at their first attempt, and one must see the other. No design that lets
// them overlap can achieve that, as the concurrent ones show: both read the old value, so one has to fail.
func TestCrossedTransactions(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		lock      driver.TxLock
		seen      []int
		conflicts int
	}{
		"default":    {"", []int{0, 1}, 0},
		"concurrent": {driver.TxLockConcurrent, []int{0, 0}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
				admin := c.open(c.leader())
				tables := []string{"a", "b"}
				var pools []*sql.DB // with a Connector each, so that only the leader can order them
				for _, table := range tables {
					mustRun(t, admin, "create table "+table+"(id integer primary key, v)")
					mustRun(t, admin, "insert into "+table+" values(1, 0)")
					pool := sql.OpenDB(c.Connector(driver.Config{TxLock: want.lock}))
					defer pool.Close()
					pools = append(pools, pool)
				}
				for i := range 100 {
					_, err := readThenWrite(pools[i%2], tables[i%2], 0, tables[i%2], 0)
					noError(t, err)
				}

				seen, errs := make([]int, 2), make([]error, 2)
				var running sync.WaitGroup
				for i, pool := range pools {
					running.Go(func() {
						seen[i], errs[i] = readThenWrite(pool, tables[i], time.Second, tables[1-i], 1)
					})
				}
				running.Wait()

				conflicts := 0
				for _, err := range errs {
					if errors.Is(err, driver.ErrConflict) {
						conflicts++
					} else {
						noError(t, err)
					}
				}
				slices.Sort(seen)
				if !slices.Equal(seen, want.seen) || conflicts != want.conflicts {
					t.Errorf("they have read %v with %d conflicts, want %v with %d",
						seen, conflicts, want.seen, want.conflicts)
				}
				const stored = "select a.v + b.v from a, b"
				expect(t, admin, driver.Request{SQL: stored}, fmt.Sprintf("[[%d]]", 2-want.conflicts))
			})
		})
	}
}
