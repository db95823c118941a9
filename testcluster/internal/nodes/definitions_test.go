package nodes_test

import (
	"testing"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// No way to the leader accepts a definition with a misspelled name, and the advice of the error works.
func TestMisspelledDefinition(t *testing.T) {
	t.Parallel()
	const sweep = `create trigger sweep after insert on note begin delete from note where "gone" is not null; end`
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		conn := c.open((c.leader() + 1) % 3)
		mustRun(t, conn, "create table note(body)")
		expectRefusal(t, conn, `no such column: "gone"`, sweep)
		expectRefusal(t, conn, "quoted_strings=on", "create table item(a)", `create unique index i on item("gone")`)
		// A migration tool begins its transaction before the pragma with which a dump or a rebuild begins.
		for _, sql := range []string{"begin", "pragma foreign_keys=off", sweep, "drop trigger sweep", "commit"} {
			mustRun(t, conn, sql)
		}
		expectRefusal(t, conn, `no such column: "gone"`, sweep)
		mustRun(t, conn, "pragma quoted_strings=on")
		mustRun(t, conn, sweep)
	})
}

// The error for a dropped parent describes a whole rebuild, although its stored text must stay as it is.
func TestAdviceForRebuild(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		conn := c.open(0)
		mustRun(t, conn, `create table p(id integer primary key); create table c(p references p);
			insert into p values(1); insert into c values(1)`)
		expectRefusal(t, conn, "rename the new one, and create its indexes and triggers again", "drop table p")
	})
}
