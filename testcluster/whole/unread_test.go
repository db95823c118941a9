package whole

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// A transaction is idle at whichever frame its client stops reading, also before the error of a later statement. A client in the
// process of the node has room for only a few frames.
func TestUnreadResultsBeforeError(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		holder, writer := c.user(c.Leader(), c.Admin(), "holder", "write"), c.Client()
		for statements := 1; statements <= 12; statements++ {
			c.must(holder.Exec("begin immediate"))
			text := strings.Repeat("delete from t where 0;", statements) + "select nope"
			results, err := holder.conn.Execute(c.Context(), driver.Request{SQL: text})
			c.must(err)
			if err := writer.Do(kindSingle, 6*time.Second); err != nil {
				c.Errorf("behind %d unread results: %v", statements, err)
			}
			if _, err := collect(results, nil); !errors.As(err, new(*driver.Error)) {
				c.Errorf("the request of %d statements ends with %v", statements, err)
			}
			c.must(holder.Exec("rollback"))
		}
	})
}

// A slow client learns which limit it has met, and keeps its session. Its reader serves others meanwhile.
func TestSlowReaderLearnsItsLimit(t *testing.T) {
	t.Parallel()
	oneReader := func(_ int, config *db.Config) { config.MaxReaders = 1 }
	Start(t, Options{Nodes: 2, Configure: oneReader}, func(c *Cluster) {
		for _, test := range []struct {
			node  *Node
			bytes int
			pause time.Duration
		}{{c.Leader(), 5000, 3 * time.Minute}, {c.Leader(), 500_000, time.Minute}, {c.Follower(), 5000, time.Minute}} {
			slow := c.ClientWith(driver.Config{Level: driver.LevelStrong, NoDiscovery: true}, test.node.number)
			results, err := slow.conn.Execute(c.Context(), driver.Request{
				SQL: fmt.Sprintf("select zeroblob(%d) from generate_series(1, 1e9)", test.bytes),
			})
			c.must(err)
			results.NextResult()
			time.Sleep(test.pause)
			c.Leader().Exec("select count(*) from generate_series(1, 10000)")
			for results.Next() {
			}
			if err = errors.Join(results.Err(), results.Close()); !strings.Contains(fmt.Sprint(err), "reader_timeout") {
				c.Errorf("%+v: the read ends with %v", test, err)
			}
			c.must(slow.Exec("select 1"))
		}
	})
}
