package whole

import (
	"context"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
)

// The list of nodes shows the reads per second that clients send to each node, and no writes.
func TestReadsPerSecond(t *testing.T) {
	third := func(node int, config *db.Config) { config.Learner = node == 3 }
	Run(t, Options{Configure: third}, func(c *Cluster) {
		first, learner := c.Client(1), c.Client(3)
		const unknown = -1
		expect := func(want ...int64) {
			c.Helper()
			for _, client := range []*Client{first, learner} {
				results, err := collect(client.conn.Control(context.Background(), "nodes"))
				c.must(err)
				const column = 10
				for i, row := range results[0].rows {
					got, known := row[column].(int64)
					if known != (want[i] != unknown) || known && max(got-want[i], want[i]-got) > want[i]/10 {
						c.Errorf("%v, want %d reads", row, want[i])
					}
				}
			}
		}
		for range 50 {
			next := time.After(50 * time.Millisecond)
			c.must(first.Exec("select 1"))
			c.must(first.Do(kindSingle, patience))
			c.must(learner.Exec("select 1"))
			c.must(learner.Exec("select count(*) from t"))
			<-next
		}
		expect(20, 0, 40)
		c.Node(2).Kill()
		time.Sleep(4 * time.Second)
		expect(0, unknown, 0)
	})
}
