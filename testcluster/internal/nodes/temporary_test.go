package nodes_test

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// testTemporary checks that temporary objects exist until the end of a transaction or a request, and then on no node.
func (c *cluster) testTemporary(t *testing.T, follower int) {
	const temporary = "create temp table kept as select x * 2 as x from kept where x > 1"
	for _, i := range []int{follower, c.leader()} {
		conn := c.open(i)
		mustRun(t, conn, "drop table if exists kept; create table kept(x); insert into kept values(1), (2), (3)")
		for _, texts := range [][]string{
			{"begin", temporary, "insert into main.kept select x from kept", "commit"},
			{"begin", temporary, "update kept set x = 0", "rollback"},
			{"begin; " + temporary + "; delete from kept; commit"},
			{temporary + "; delete from kept"},
		} {
			for _, sql := range texts {
				if _, err := run(t, conn, driver.Request{SQL: sql, Atomic: true}); err != nil {
					t.Errorf("%s: %v", sql, err)
				}
			}
		}
		_, err := run(t, conn, driver.Request{SQL: temporary, Atomic: true})
		if !isDenied(err) || !strings.Contains(err.Error(), "begin a transaction first") {
			t.Errorf("a temporary table without a transaction: %v", err)
		}
		const query = "select group_concat(x), (select count(*) from sqlite_temp_schema) from kept"
		for j := range c.nodes {
			expect(t, c.open(j), driver.Request{SQL: query, Level: driver.LevelLinearizable}, "[[1,2,3,4,6 0]]")
		}
		mustRun(t, conn, "begin")
		expect(t, conn, driver.Request{SQL: query}, "[[1,2,3,4,6 0]]")
		mustRun(t, conn, "commit")
	}
}
