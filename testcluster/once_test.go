package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// inserter inserts keys into a table without a unique key, which shows repeated writes.
type inserter struct {
	t     *testing.T
	stop  chan struct{}
	group sync.WaitGroup
	next  atomic.Int64
	acked sync.Map // of keys
	// unknown counts errors with an unknown outcome, and failed all others.
	unknown, failed atomic.Int64
}

func startInserters(t *testing.T, c *whole.Cluster, count int) *inserter {
	i := &inserter{t: t, stop: make(chan struct{})}
	for range count {
		connector := c.Connector(driver.Config{})
		i.group.Go(func() { i.run(connector) })
	}
	return i
}

// run inserts with sessions of one Connector, like an application.
func (i *inserter) run(connector *driver.Connector) {
	for {
		conn, err := connector.Open(context.Background())
		if err != nil {
			i.t.Errorf("opening a session: %v", err)
			return
		}
		for err == nil {
			if harness.IsClosed(i.stop) {
				conn.Close()
				return
			}
			err = i.insert(conn)
			time.Sleep(5 * time.Millisecond) // so that an election does not take thousands of inserts
		}
		conn.Close()
	}
}

func (i *inserter) insert(conn *driver.Conn) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	key := i.next.Add(1)
	rows, err := harness.Query(ctx, conn, driver.LevelSession, "insert into once(k) values(?) returning k", key)
	switch {
	case err == nil && fmt.Sprint(rows) == fmt.Sprintf("[[%d]]", key):
		i.acked.Store(key, true)
	case err == nil:
		i.t.Errorf("inserting key %d returns %v", key, rows)
	case errors.Is(err, driver.ErrOutcomeUnknown):
		i.unknown.Add(1)
	default:
		i.failed.Add(1)
		i.t.Logf("key %d: %v", key, err)
	}
	return err
}

// await waits for more inserts.
func (i *inserter) await(more int64) {
	i.t.Helper()
	harness.AwaitMore(i.t, more, "keys", i.next.Load)
}

// An application that only inserts is not affected by killed, replaced and disconnected leaders: each insert returns
// its own row and is executed exactly once, because the driver and the nodes repeat it with the same number.
func TestWritesHappenOnce(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		c.Leader().Exec("create table once(k integer)")
		i := startInserters(t, c, 8)
		for round := range 6 {
			i.await(100)
			leader := c.Leader()
			switch round % 3 {
			case 0:
				leader.Kill()
				c.Leader()
				i.await(50)
				leader.Start()
			case 1:
				c.Network.Cut(whole.Apart(leader.Number()), 0)
				leaderAmong(c, without(c, leader)...)
				i.await(50)
				c.Network.Heal()
			case 2:
				c.Until("a transfer", func() error { return transfer(c.Leader(), c.Follower()) })
			}
		}
		i.await(100)
		close(i.stop)
		i.group.Wait()

		found := make(map[int64]int)
		rows, err := c.Leader().Query(driver.LevelStrong, "select k from once")
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			found[row[0].(int64)]++
		}
		acked := 0
		i.acked.Range(func(key, _ any) bool {
			acked++
			if n := found[key.(int64)]; n != 1 {
				t.Errorf("key %d was acknowledged but exists %d times", key, n)
			}
			return true
		})
		for key, n := range found {
			if n > 1 {
				t.Errorf("key %d exists %d times", key, n)
			}
		}
		t.Logf("%d inserts acknowledged, %d unknown, %d failed", acked, i.unknown.Load(), i.failed.Load())
		if n := i.failed.Load(); n > 0 {
			t.Errorf("%d inserts failed", n)
		}
	})
}
