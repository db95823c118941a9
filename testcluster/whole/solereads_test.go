package whole

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A leader that removes itself acknowledges writes until that configuration is committed. The member that remains must
// not take itself for up to date before it has applied them.
func TestRemainingMemberSeesLastWrites(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 2}, func(c *Cluster) {
		const writers = 10
		leader, remaining := c.Leader(), c.Follower()
		leader.Exec("create table t(id integer primary key, v); insert into t select value, 0 from generate_series(0, 99)")
		c.catchUp(remaining)
		c.Network.Place(20*time.Millisecond, time.Millisecond)
		var clients sync.WaitGroup
		for id := range writers {
			writer, reader := c.poolAt(leader, driver.Config{}, false), c.poolAt(remaining, driver.Config{}, false)
			clients.Go(func() {
				defer writer.Close()
				defer reader.Close()
				time.Sleep(time.Duration(id) * 4 * time.Millisecond)
				for v := 1; v < 40; v++ {
					if _, err := writer.Exec("update t set v = ? where id = ?", v, id); err != nil {
						return // the leader has left
					}
					var got int
					if err := reader.QueryRow("select v from t where id = ?", id).Scan(&got); err != nil || got != v {
						c.Errorf("a read after the write of %d returns %d, %v", v, got, err)
					}
				}
			})
		}
		time.Sleep(300 * time.Millisecond)
		_, err := leader.Control("remove", fmt.Sprint(leader.db.ID()))
		clients.Wait()
		c.must(err)
		leader.Retire()
	})
}
