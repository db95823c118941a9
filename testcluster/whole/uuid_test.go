package whole

import (
	"fmt"
	"testing"
	"time"
)

// TestReturnedUUIDsFollowCommits proves that keys which BEGIN CONCURRENT returns increase with the commits, so that
// polling misses none, and that turns end the conflicts that this causes.
func TestReturnedUUIDsFollowCommits(t *testing.T) {
	t.Parallel()
	const insert, each, roundTrip = "insert into event default values returning id", 8, 20 * time.Millisecond
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		admin, clients := c.Admin(), []*Client{c.Client(), c.Client(), c.Client(), c.Client()}
		c.must(admin.Exec(`create table event(id primary key default (uuid7())) without rowid`))
		c.Network.Place(0, roundTrip)
		c.must(clients[0].Exec(concurrent))
		c.must(clients[0].Exec(insert))
		c.must(clients[1].Exec(insert))
		if err := clients[0].Exec("commit"); !isConflict(err) {
			c.Errorf("the commit of the smaller key returns %v", err)
		}

		begun := time.Now()
		conflicts, all := c.countConflicts(clients, each, roundTrip/3, insert), each*len(clients)
		if took := time.Since(begun); conflicts > 0 || took < time.Duration(all)*roundTrip {
			c.Errorf("%d transactions take %v, and have %d conflicts", all, took, conflicts)
		}
		if got, err := admin.outcome("select count(*) from event"); got != fmt.Sprint(1+all) {
			c.Errorf("the table has %s rows: %v", got, err)
		}
	})
}
