package whole

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Transactions of 50 statements run side by side: most statements take no write lock, few are repeated, and none is
// lost or conflicts. Some of their rows share pages, and each one ends with the same row.
func TestLongTransactionsOverlap(t *testing.T) {
	t.Parallel()
	const clients, each, rows = 6, 3, 25
	for _, level := range []driver.Level{driver.LevelSession, driver.LevelLinearizable} {
		Start(t, Options{Configure: keepPower}, func(c *Cluster) {
			admin := c.Admin()
			c.must(admin.Exec(`create table pot(id integer primary key, n, filler);
				insert into pot select value, 0, zeroblob(1500) from generate_series(1, 200)`))
			var sessions []*Client
			for range clients {
				sessions = append(sessions, c.ClientWith(driver.Config{Level: level}, c.Leader().number))
			}
			c.Network.Place(0, time.Millisecond)
			var group sync.WaitGroup
			for i, client := range sessions {
				var ids []int
				for j := range rows - 1 {
					ids = append(ids, 1+i*rows+j)
				}
				group.Go(func() {
					for range each {
						if err := client.increment(c.Context(), append(ids, 200)...); err != nil {
							c.Error(err)
						}
					}
				})
			}
			group.Wait()
			const writes = clients * each * rows
			if got, err := admin.outcome("select sum(n) from pot"); got != fmt.Sprint(writes) {
				c.Errorf("%v: the sum is %s, %v, want %d", level, got, err, writes)
			}
			var executions, locks, views, misses float64
			for _, family := range c.Leader().db.Metrics() {
				switch family.Name {
				case "rsqld_transaction_executions_total":
					executions = family.Values[1].Number
				case "rsqld_transaction_views":
					views = family.Values[0].Number
				case "rsqld_transaction_view_misses_total":
					misses = family.Values[0].Number
				case "rsqld_write_wait_seconds":
					locks = float64(family.Values[0].Distribution.Count)
				}
			}
			if executions < writes || executions > 8*writes || locks > writes {
				c.Errorf("%v: %d increments took %v locks and %v executions", level, writes, locks, executions)
			}
			if views < 1 || views > clients || misses < 1 { // all transactions change the row 200
				c.Errorf("%v: %v views are open, and had %v misses", level, views, misses)
			}
		})
	}
}
