package nodes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// testTemporary checks that temporary objects exist until the end of a transaction or a request, and then on no node.
func (c *cluster) testTemporary(t *testing.T, follower int) {
	const temporary = "create temp table kept as select x * 2 as x from kept where x > 1"
	const drop = "drop table temp.kept"
	for _, i := range []int{follower, c.leader()} {
		conn := c.open(i)
		mustRun(t, conn, "drop table if exists kept; create table kept(x); insert into kept values(1), (2), (3)")
		for _, texts := range [][]string{
			{"begin", temporary, "insert into main.kept select x from kept", drop, "commit"},
			{"begin", temporary, "update kept set x = 0", "rollback"},
			{"begin; " + temporary + "; delete from kept; " + drop + "; commit"},
			{temporary + "; delete from kept; alter table kept rename to other"},
			{"begin", "savepoint s", temporary, "rollback to s", "commit"},
			{"create temp table a(id integer primary key autoincrement); create table b(id integer primary key " +
				"autoincrement); create temp trigger kept after delete on b begin select 1; end; drop table b"},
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

// longWork exceeds the budget of a trial, so the statements behind it are first executed in a rehearsal.
const longWork = "create table filler as select value from generate_series(1, 300000)"

// waysToWrite returns the requests by which statements can reach the leader: each path of a script, and transactions.
func waysToWrite(statements ...string) map[string][]string {
	text := strings.Join(statements, "; ")
	return map[string][]string{
		"request":             {text},
		"atomic text":         {"begin; " + text + "; commit"},
		"long write":          {longWork + "; " + text},
		"transaction":         slices.Concat([]string{"begin immediate"}, statements, []string{"commit"}),
		"concurrent":          slices.Concat([]string{"begin concurrent"}, statements, []string{"commit"}),
		"outermost savepoint": slices.Concat([]string{"savepoint s"}, statements, []string{"release s"}),
	}
}

// expectRefusal sends statements in each way, and checks that they fail and leave the schema as it was.
func expectRefusal(t *testing.T, conn *driver.Conn, says string, statements ...string) {
	t.Helper()
	const schema = "select sql from sqlite_schema"
	before := fmt.Sprint(mustRun(t, conn, schema))
	for way, requests := range waysToWrite(statements...) {
		var err error
		for i := 0; err == nil && i < len(requests); i++ {
			_, err = run(t, conn, driver.Request{SQL: requests[i], Atomic: true})
		}
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Fatalf("%s as %s: got %v, want %q", statements, way, err, says)
		}
		if conn.Transaction() != driver.TxNone {
			mustRun(t, conn, "rollback")
		}
		expect(t, conn, driver.Request{SQL: schema}, before)
	}
}

// In SQLite a temporary table lasts, so a later DELETE that is meant for it must not reach a real one here.
func TestTemporaryObjectUncoversNothing(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		conn := c.open((c.leader() + 1) % 3)
		mustRun(t, conn, "create table item(x); create view shown as select x from item")
		for _, statements := range [][]string{
			{"create temp table item(x)", "insert into item values(9)"},
			{`create table "TEMP".ITEM(x)`, "insert into item values(9)"},
			{"create temporary view item as select 1", "insert into main.item values(9)"},
			{"create temp table shown(x)", "insert into shown values(9)"},
			{"create temp table other(x)", "alter table other rename to item"},
			{"create temp table other(x)", "alter table item rename to other"},
			{"create temp table other(x)", "create table main.other(x)"},
			{"create temp table other(x)", "create virtual table main.other using fts5(x)"},
		} {
			expectRefusal(t, conn, "that still hides the real", statements...)
		}
		expect(t, conn, driver.Request{SQL: "select count(*) from item"}, "[[0]]")
	})
}
