package testcluster_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// comparison returns the result and the time of the last scheduled comparison in the metrics of a node.
func comparison(n *whole.Node) (result string, at time.Time) {
	for _, family := range n.DB().Metrics() {
		for _, value := range family.Values {
			switch {
			case family.Name == "rsqld_verify_result" && value.Number == 1:
				result = value.Labels[0]
			case family.Name == "rsqld_verify_timestamp_seconds":
				at = time.Unix(int64(value.Number), 0)
			}
		}
	}
	return result, at
}

func awaitComparison(c *whole.Cluster, want string, nodes ...*whole.Node) {
	c.Helper()
	for _, n := range nodes {
		c.Eventually("comparison with the result "+want, func() bool {
			result, _ := comparison(n)
			if result != want {
				time.Sleep(200 * time.Millisecond) // each scrape surveys the cluster
			}
			return result == want
		})
	}
}

func setInterval(c *whole.Cluster, value string) {
	c.Helper()
	if _, err := c.Leader().Control("set", "cluster.verify_interval="+value); err != nil {
		c.Fatal(err)
	}
}

// A row that is changed in the file of one node is found and healed without a command, although no entry touches it.
func TestComparisonHeals(t *testing.T) {
	t.Parallel()
	for role, number := range map[string]int{"leader": 2, "follower": 3, "learner": 4} {
		t.Run(role, func(t *testing.T) {
			simulate(t, whole.Options{Nodes: 4, Learners: 1}, func(t *testing.T, c *whole.Cluster) {
				sick := c.Node(number)
				diverge(c, sick)
				if role == "leader" {
					c.Until("the transfer", func() error { return transfer(c.Leader(), sick) })
				}
				setInterval(c, "5s")
				awaitComparison(c, "differs", c.Nodes()...)
				awaitHealed(c, sick)
				awaitComparison(c, "equal", c.Nodes()...)
				onlyDiverged(c, sick)
				kept, err := sqlite.Open(filepath.Join(sick.Dir(), "replaced", "default.sqlite"), sqlite.Options{})
				harness.Must(t, err)
				harness.Must(t, errors.Join(kept.Exec("insert into t(id) values(2)"), kept.Close())) // only the others have this row
			})
		})
	}
}

// withoutEntries empties the index i.
const withoutEntries = `pragma writable_schema=on; update sqlite_schema set sql = sql || ' and 0' where name = 'i';
	pragma writable_schema=reset; reindex i;
	pragma writable_schema=on; update sqlite_schema set sql = replace(sql, ' and 0', '') where name = 'i'`

// The comparison also finds a wrong index and a wrong header.
func TestComparisonCoversMore(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"index": withoutEntries, "user_version": "pragma user_version = 9", "application_id": "pragma application_id = 9",
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
				sick := c.Follower()
				c.Leader().Exec(`create table t(id integer primary key, b, v f32_blob(1), g as (b || 'g'));
				create index i on t(lower(b), g) where id > 0; create index j on t(libsql_vector_idx(v));
				create table w(a, b unique, primary key(a)) without rowid; insert into t(b) values('a'), ('b'), ('c')`)
				sameContent(c)
				sick.Stop()
				harness.Tamper(t, sick.Dir(), change)
				sick.Start()
				setInterval(c, "5s")
				awaitComparison(c, "differs", sick)
				awaitHealed(c, sick)
				awaitComparison(c, "equal", sick)
			})
		})
	}
}

// A transaction that meets a wrong index of the leader makes it heal.
func TestWrongIndexInTransaction(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		sick := c.Follower()
		c.Leader().Exec("create table t(id integer primary key, b); create index i on t(b) where id > 0; insert into t values(1, 'a')")
		sameContent(c)
		sick.Stop()
		harness.Tamper(t, sick.Dir(), withoutEntries)
		sick.Start()
		c.Until("the transfer", func() error { return transfer(c.Leader(), sick) })
		conn := sessionAt(c, sick)
		harness.Must(t, conn.BeginTransaction(c.Context(), driver.TxOptions{}))
		results, err := conn.Execute(c.Context(), driver.Request{SQL: "delete from t where id = 1"})
		if err == nil {
			_, err = harness.Collect(results)
		}
		if err == nil || !strings.Contains(err.Error(), "an index disagrees") {
			t.Errorf("the DELETE returns %v", err)
		}
		awaitValue(c, "pragma integrity_check", "ok", c.Nodes()...)
	})
}

// Without a majority no node stops, and all report the difference.
func TestComparisonWithoutMajority(t *testing.T) {
	simulate(t, whole.Options{Nodes: 2}, func(t *testing.T, c *whole.Cluster) {
		diverge(c, c.Follower())
		setInterval(c, "5s")
		awaitComparison(c, "differs", c.Nodes()...)
		time.Sleep(3 * time.Second)
		if stopped := diverged(c); len(stopped) > 0 {
			t.Errorf("%v were quarantined", stopped)
		}
	})
}

// The interval is a day by default, and begins anew neither with a restart nor with another leader.
func TestComparisonSchedule(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		comparisons := func(after time.Duration) int {
			for _, n := range c.Nodes() {
				n.SetClock(after)
			}
			time.Sleep(5 * time.Second)
			return strings.Count(c.History.String(), `msg="compared the content of the nodes" node=3`)
		}
		if got := comparisons(23 * time.Hour); got != 0 {
			t.Errorf("%d comparisons in 23 hours", got)
		}
		for _, n := range c.Nodes() {
			n.Kill()
			n.Start()
		}
		if got := comparisons(25 * time.Hour); got != 1 {
			t.Errorf("%d comparisons in 25 hours", got)
		}
		c.Transfer()
		if got := comparisons(47 * time.Hour); got != 1 {
			t.Errorf("%d comparisons in 47 hours", got)
		}
		setInterval(c, "off")
		if got := comparisons(100 * time.Hour); got != 1 {
			t.Errorf("%d comparisons although they are off", got)
		}
		down := c.Follower()
		down.Kill()
		setInterval(c, "")
		awaitComparison(c, "incomplete", without(c, down)...)
	})
}
