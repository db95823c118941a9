package httpapi_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// All nodes store the same UUIDs, although only the leader has executed reads and writes that were rolled back.
func TestUUIDsOnAllNodes(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		const insert = "insert into u(n) values(1), (2)"
		c.Follower().SetClock(time.Second)
		a.must("create table u(n, a unique default (uuid4()), b unique default (uuid7()))", insert,
			"begin", insert, "rollback", "begin", insert, "select uuid7(), uuid()", insert, "commit")
		for _, column := range []string{"a", "b"} {
			a.must("begin concurrent", insert+" returning "+column)
			a.another().must("insert into t values(1)")
			a.must("commit")
		}
		want, _ := c.Leader().Query(driver.LevelLinearizable, "select * from u")
		for _, n := range c.Nodes() {
			got, err := n.Query(driver.LevelLinearizable, "select * from u")
			if err != nil || len(got) != 10 || !reflect.DeepEqual(got, want) {
				c.Errorf("%v has %v, want %v: %v", n, got, want, err)
			}
		}
	})
}
