package whole

import (
	"context"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A stopping leader outlasts a long transaction and whatever happens meanwhile, and then hands over.
func TestHandOverAfterTransaction(t *testing.T) {
	scenario := func(meanwhile func(c *Cluster, neighbour *Client)) func(*Cluster) {
		return func(c *Cluster) {
			leader := c.Leader()
			_, err := leader.Control("database", "create", "other")
			c.must(err)
			neighbour := c.ClientWith(driver.Config{Database: "other"}, leader.number)
			c.must(neighbour.Exec("create table t(v)"))
			tx := c.application(driver.Config{}, leader).begin(nil, "insert into t values(1)")
			ctx, cancel := context.WithCancel(c.Context())
			defer cancel()
			go leader.DB().Withdraw(ctx)
			time.Sleep(200 * time.Millisecond)
			meanwhile(c, neighbour)
			c.must(tx.Commit())
			if time.Sleep(3 * time.Second); c.Leader() == leader {
				c.Error("it still leads")
			}
		}
	}
	inClusters(t, Options{}, map[string]func(*Cluster){
		"its first choice fails": scenario(func(c *Cluster, _ *Client) { c.Follower().Kill() }),
		"another database writes": scenario(func(c *Cluster, neighbour *Client) {
			for range 30 {
				begun := time.Now()
				c.must(neighbour.Exec("insert into t values(1)"))
				c.expectWithin("a write", time.Since(begun), 50*time.Millisecond)
				time.Sleep(50 * time.Millisecond)
			}
		}),
	})
}
