package nodes_test

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// followsInSplitmix64 reports whether that generator returns b after a.
func followsInSplitmix64(a, b int64) bool {
	state := func(z uint64) uint64 {
		z = (z ^ z>>31 ^ z>>62) * 0x319642b2d24d8ec3
		z = (z ^ z>>27 ^ z>>54) * 0x96de1b173f119089
		return z ^ z>>30 ^ z>>60
	}
	return state(uint64(b))-state(uint64(a)) == 0x9e3779b97f4a7c15
}

// The leader gives each kind of request a key for its random numbers.
func TestRandomIsUnpredictable(t *testing.T) {
	t.Parallel()
	if !followsInSplitmix64(6457827717110365317, 3203168211198807973) {
		t.Fatal("the test does not recognize the numbers of the reference implementation")
	}
	const write = "insert into t values(random(), random()) returning *"
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		conn := c.open((c.leader() + 1) % 3)
		mustRun(t, conn, "create table t(a unique, b)")
		for _, begin := range []string{"", "begin", "begin immediate", "begin concurrent"} {
			if begin != "" {
				mustRun(t, conn, begin)
			}
			for _, r := range []driver.Request{
				{SQL: "select random(), random()"}, {SQL: write}, {SQL: write, Heavy: true},
			} {
				rows, err := run(t, conn, r)
				var a, b int64
				if err == nil {
					_, err = fmt.Sscanf(rows[0], "[%d %d]", &a, &b)
				}
				if err != nil || followsInSplitmix64(a, b) {
					t.Errorf("%s; %s: %v, %v", begin, r.SQL, rows, err)
				}
			}
			if begin != "" {
				mustRun(t, conn, "commit")
			}
		}
	})
}
