package whole

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestTimestampsOverlap proves that concurrent transactions that insert a row with DEFAULT CURRENT_TIMESTAMP overlap like those
// without it, and counts the conflicts of those that return the time. docs/transactions.md has its figures.
func TestTimestampsOverlap(t *testing.T) {
	t.Parallel()
	const clients, roundTrip = 8, 20 * time.Millisecond
	each := sized(8, 125) // in either case a second ends meanwhile
	all := clients * each
	tests := []struct {
		column, returned string
		least, most      int // conflicts
	}{
		{"at", "id", 0, 0},
		{"at default current_timestamp", "id", 0, 0},
		{"at default (unixepoch('subsec'))", "id", 0, 0},
		{"at default current_timestamp", "id, at", 1, all / 10},
		{"at default (unixepoch('subsec'))", "id, at", all / 2, all},
	}
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		var sessions []*Client
		for range clients {
			sessions = append(sessions, c.Client())
		}
		c.Network.Place(0, roundTrip)
		for _, test := range tests {
			c.must(admin.Exec("drop table if exists object; create table object(id integer primary key, name, " + test.column + ")"))
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1800 * time.Millisecond)))
			begun := time.Now()
			conflicts := c.countConflicts(sessions, each, roundTrip/3, "insert into object(name) values('a') returning "+test.returned)
			took := time.Since(begun)
			what := fmt.Sprintf("%s, returning %s: %d conflicts in %d transactions, %v", test.column, test.returned, conflicts, all, took)
			// A transaction has at most three round trips. Exclusive ones would hold the lock for one each.
			if c.Log(what); conflicts < test.least || conflicts > test.most || took > time.Duration(3*each+4)*roundTrip {
				c.Errorf("%s, want %d to %d conflicts and no waits", what, test.least, test.most)
			}
			if got, err := admin.outcome("select count(*) from object"); got != fmt.Sprint(all-conflicts) {
				c.Errorf("%s: %s rows, %v", what, got, err)
			}
		}
	})
}

// countConflicts lets each client execute a statement in so many concurrent transactions. The clients start at an interval.
func (c *Cluster) countConflicts(clients []*Client, each int, interval time.Duration, statement string) int {
	var conflicts atomic.Int64
	var group sync.WaitGroup
	for _, client := range clients {
		group.Go(func() {
			for range each {
				if _, err := client.within(c.Context(), client.conn.Commit, concurrent, statement); isConflict(err) {
					conflicts.Add(1)
				} else if err != nil {
					c.Error(err)
				}
			}
		})
		time.Sleep(interval)
	}
	group.Wait()
	return int(conflicts.Load())
}
