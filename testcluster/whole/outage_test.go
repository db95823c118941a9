package whole

import (
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// waiting opens a session that waits during outages.
func (c *Cluster) waiting(connector *driver.Connector, busyTimeout time.Duration) *driver.Conn {
	conn, err := connector.OpenWaiting(c.Context(), busyTimeout)
	c.must(err)
	return conn
}

// TestCallsOutlastOutage proves that calls wait for a quorum, or for any node, up to their busy timeout.
func TestCallsOutlastOutage(t *testing.T) {
	const insert, short = "INSERT INTO a VALUES (random())", 4 * time.Second
	config := driver.Config{Level: driver.LevelLinearizable, TxLock: driver.TxLockLazy, RepeatTransactions: true}
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		for _, down := range [][]*Node{c.Nodes()[1:], c.Nodes()} {
			c.Leader().Exec("DROP TABLE IF EXISTS a; CREATE TABLE a(n PRIMARY KEY) WITHOUT ROWID")
			connector, hasBegun := c.Connector(config), make(chan struct{})
			var calls sync.WaitGroup
			for _, test := range []struct{ before, during string }{
				{"SELECT 1", insert},
				{"SELECT 1", "SELECT * FROM a"},
				{"SELECT 1", "BEGIN IMMEDIATE; ROLLBACK"},
				{"BEGIN", insert + "; COMMIT"},
				{"BEGIN", "SELECT * FROM a; COMMIT"},
				{"BEGIN; SELECT 1", insert + "; COMMIT"},
				{"BEGIN; " + insert, "COMMIT"},
			} {
				conn := c.waiting(connector, time.Minute)
				c.must(c.execute(conn, test.before))
				calls.Go(func() {
					<-hasBegun
					if _, err := conn.ExecContext(c.Context(), test.during, nil); err != nil {
						c.Errorf("%d nodes down, %q: %v", len(down), test, err)
					}
				})
			}
			hasty := c.waiting(c.Connector(config), short)
			for _, n := range down {
				n.Kill()
			}
			time.Sleep(2 * time.Second)
			close(hasBegun)
			calls.Go(func() {
				if _, err := connector.OpenWaiting(c.Context(), time.Minute); err != nil {
					c.Errorf("%d nodes down, a new session: %v", len(down), err)
				}
			})
			began := time.Now()
			_, err := hasty.ExecContext(c.Context(), "BEGIN; "+insert, nil)
			took := time.Since(began)
			if !driver.IsOutage(err) || took < short || took > 2*short || hasty.Transaction() != driver.TxNone {
				c.Errorf("%d nodes down: state %v after %v: %v", len(down), hasty.Transaction(), took, err)
			}
			time.Sleep(driver.RepeatPatience)
			for _, n := range down {
				n.Start()
			}
			calls.Wait()
			if rows, err := c.Leader().Query(driver.LevelStrong, "SELECT n FROM a"); err != nil || len(rows) != 4 {
				c.Errorf("%d nodes down: the rows are %v (%v)", len(down), rows, err)
			}
		}
	})
}
