package nodes_test

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const endlessInsert = "insert into t with recursive n(i) as (select 1 union all select i + 1 from n) select i from n"

// insertRows returns an INSERT of some rows.
func insertRows(rows string) string {
	return "insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < " + rows + ") select i from n"
}

// Every node lists a write without end. Other clients read meanwhile, and cancelling it ends it without effect.
func TestCancelHeavy(t *testing.T) {
	long(t)
	t.Parallel()
	withCluster(t, whole.Options{RealTime: true}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(a)")
		for i := range c.nodes {
			asker, heavy := c.open((i+1)%3), c.raw(i)
			mustRun(t, asker, "insert into t values(-1)")
			count, want := driver.Request{SQL: "select count(*) from t", Level: driver.LevelStrong}, fmt.Sprintf("[[%d]]", i+1)
			heavy.execute(&sqlpb.Execute{Seq: 1}, endlessInsert)
			c.Until("the request to be listed", func() error {
				list, err := control(t, asker, "sessions")
				row := rowOf(t, list, heavy.session)
				if err != nil || !strings.Contains(row, endlessInsert) || !strings.Contains(row, "steps on all nodes") {
					return fmt.Errorf("listed as %q, %v", row, err)
				}
				return nil
			})
			expect(t, asker, count, want)
			if _, err := control(t, asker, "cancel", hex.EncodeToString(heavy.session[8:12])); err != nil {
				t.Error(err)
			}
			if a := heavy.answer(); a.err == nil || a.err.Class != sqlpb.Class_CLASS_CANCELLED {
				t.Errorf("the request ended with %v", a.told())
			}
			expect(t, asker, count, want)
		}
	})
}

// A transaction has no budget, and a statement in it can be cancelled.
func TestCancelInTransaction(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"sql.light_rows": "10"}})
	conn, r := open(t, n, dir), greeted(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	for _, sql := range []string{"begin", insertRows("1000"), "commit"} {
		mustRun(t, conn, sql)
	}
	expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[1000]]")
	r.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
	r.execute(&sqlpb.Execute{InTransaction: true}, endlessInsert)
	awaitRunning(r)
	if _, err := control(t, conn, "cancel", hex.EncodeToString(r.session[8:12])); err != nil {
		t.Error(err)
	}
	if a := r.answer(); a.err == nil || a.err.Class != sqlpb.Class_CLASS_CANCELLED {
		t.Errorf("the statement ended with %v", a.told())
	}
	mustRun(t, conn, "insert into t values(1)")
	expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[1001]]")
}

// INSERT OR FAIL keeps the rows before the failed one, also if they are so many that the leader tries the request first.
func TestHeavyInsertOrFail(t *testing.T) {
	dir := t.TempDir()
	conn := open(t, openWith(t, db.Config{Data: dir, Settings: map[string]string{"sql.light_rows": "10"}}), dir)
	for _, rows := range []int{5, 50} {
		mustRun(t, conn, "drop table if exists t; create table t(a unique)")
		sql := fmt.Sprintf("insert or fail into t with recursive n(i) as (select 1 union all select i + 1 from n) select min(i, %d) from n limit 100", rows)
		expectError(t, conn, driver.Request{SQL: sql, Atomic: true}, "UNIQUE")
		expect(t, conn, driver.Request{SQL: "select count(*) from t"}, fmt.Sprintf("[[%d]]", rows))
	}
}

// The leader tries requests first that are probably heavy. This saves an entry that all nodes roll back.
func TestHeavyIsExpected(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"sql.light_rows": "100"}})
	mustRun(t, open(t, n, dir), "create table t(a); create table large(a)")
	mustRun(t, open(t, n, dir), "insert into large values(zeroblob(29000000)), (zeroblob(29000000)), (zeroblob(29000000))")
	for _, test := range []struct {
		name    string
		sql     string
		marked  bool
		entries uint64
	}{
		{"an unknown text", insertRows("101"), false, 2},
		{"the same text in another session", insertRows("101"), false, 1},
		{"a marked request", insertRows("102"), true, 1},
		{"a light request", insertRows("99"), false, 1},
		{"a long text", insertRows("103") + strings.Repeat(" ", 64<<10), false, 1},
		{"a table made of a large database", "create table u as " + strings.TrimPrefix(insertRows("104"), "insert into t "), false, 1},
	} {
		conn := open(t, n, dir)
		before := indexOf(t, conn, driver.Request{SQL: "insert into t values(0)"})
		if entries := indexOf(t, conn, driver.Request{SQL: test.sql, Heavy: test.marked}) - before; entries != test.entries {
			t.Errorf("%s needs %d entries, want %d", test.name, entries, test.entries)
		}
	}
	conn := open(t, n, dir)
	first := indexOf(t, conn, driver.Request{SQL: insertRows("201")})
	if entries := indexOf(t, conn, driver.Request{SQL: insertRows("202")}) - first; entries != 1 {
		t.Errorf("the second heavy request of a session needs %d entries, want 1", entries)
	}
}

// indexOf executes a write and returns the index of its entry.
func indexOf(t *testing.T, conn *driver.Conn, request driver.Request) (index uint64) {
	t.Helper()
	results, err := conn.Execute(t.Context(), request)
	if err != nil {
		t.Fatalf("%.100s: %v", request.SQL, err)
	}
	for results.NextResult() {
		index = results.Done().Index
	}
	if err := results.Err(); err != nil {
		t.Fatalf("%.100s: %v", request.SQL, err)
	}
	return index
}

// A request that needs more than in its trial, because other values are in the table by then, is tried again and executed
// once.
func TestHeavyIsTriedAgain(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"sql.light_rows": "10"}})
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a); create table done(i)")
	const requests = 60
	before := indexOf(t, conn, driver.Request{SQL: "insert into t values(0)"})
	for i := range requests {
		_, err := run(t, conn, driver.Request{Atomic: true, Heavy: true, Args: []any{i},
			SQL: "insert into done values(?); " + insertRows("(select case when random() % 2 then 5 else 500 end)")})
		if err != nil {
			t.Fatal(err)
		}
	}
	expect(t, conn, driver.Request{SQL: "select count(*), count(distinct i) from done"}, fmt.Sprintf("[[%d %[1]d]]", requests))
	if indexOf(t, conn, driver.Request{SQL: "insert into t values(0)"}) == before+requests+1 {
		t.Error("no request was tried again: the test proves nothing")
	}
}

// The error of a heavy request names the limit that it exceeds, and the request changes nothing.
func TestHeavyIsLimited(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"sql.max_rows": "30000"}})
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	expectError(t, conn, driver.Request{SQL: endlessInsert}, "sql.max_rows")
	expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[0]]")
}
