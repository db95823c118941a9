package process

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// These tests cover causes of divergence that were observed in rqlite v10. Each uses three processes.

// send executes an atomic request on a node.
func send(ctx context.Context, p *Process, request driver.Request) error {
	request.Atomic = true
	return harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
		results, err := conn.Execute(ctx, request)
		if err != nil {
			return err
		}
		_, err = harness.Collect(results)
		return errors.Join(err, results.Close())
	})
}

// equalContent waits until all nodes have the same content.
func equalContent(ctx context.Context, t *testing.T, nodes []*Process) {
	t.Helper()
	want := content(ctx, t, nodes[0], driver.LevelStrong)
	for _, p := range nodes {
		p.eventually("to have the content of the others", func(context.Context) error { // a large dump needs more than one attempt's time
			got, err := dump(ctx, p, driver.LevelLocal)
			if err == nil && got != want {
				err = fmt.Errorf("the content differs:\n%s", difference(got, want))
			}
			return err
		})
	}
}

// TestNoDifferences proves that statements which cause divergence in other databases are executed with the same result
// on all nodes, or are refused with an error. The nodes are restarted in turn between the statements.
func TestNoDifferences(t *testing.T) {
	long(t)
	nodes := Trio(t)
	ctx := harness.Timeout(t, 4*harness.Patience)
	// By default, an endless write runs until another writer waits.
	harness.Must(t, harness.Manage(ctx, nodes[0].Config(), "set", "sql.max_steps=10000000"))
	nodes[0].Exec("create table t(id integer primary key, a, b default (random()), at default current_timestamp)",
		"create table parent(id integer primary key)", "create table child(id integer primary key, p references parent(id))")
	one := func(sql string, args ...any) []driver.Request { return []driver.Request{{SQL: sql, Args: args}} }
	for i, test := range []struct {
		name    string
		sends   []driver.Request
		refused bool
	}{
		{"CURRENT_TIMESTAMP", one("insert into t(a) values(current_timestamp), (current_time)"), false},
		{"strftime('%f')", one("insert into t(a) select strftime('%Y-%m-%d %H:%M:%f', 'now') from (values(1), (2))"), false},
		{"julianday()", one("insert into t(a) values(julianday()), (julianday('now')), (unixepoch('now', 'subsec'))"), false},
		{"randomblob(?)", one("insert into t(a) values(randomblob(?)), (hex(randomblob(?)))", int64(16), int64(4)), false},
		{"the second statement of a script", one("insert into t(a) values('first'); insert into t(a) values(random()), (strftime('%f', 'now'))"), false},
		{"ORDER BY random()", one("insert into t(a) select id from t order by random() limit 5"), false},
		{"DEFAULT (random())", one("insert into t(a) values('default')"), false},
		{"last_insert_rowid() and total_changes()", []driver.Request{{SQL: "insert into t(a) values(last_insert_rowid()), (total_changes()), (changes())"},
			{SQL: "insert into t(a) values('x'); insert into t(a) values(last_insert_rowid()), (total_changes())"}}, false},
		{"a temporary table", one("create temp table s(a default (random())); insert into s default values; insert into t(a) select a from s"), false},
		{"TEMP", one("create temp table s(a)"), true},
		{"PRAGMA foreign_keys", one("pragma foreign_keys = off; insert into child(p) values(98); pragma foreign_keys = on"), false},
		{"a child without a parent", one("insert into child(p) values(99)"), true},
		{"a statement without an end", one("insert into t(a) with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n"), true},
	} {
		t.Run(test.name, func(t *testing.T) {
			// A restarted node has lost the state of its SQLite connections. The request is sent to another node.
			again, through := nodes[i%3], nodes[(i+1)%3]
			again.Kill()
			again.Start()
			for _, request := range test.sends {
				err := send(ctx, through, request)
				var refused *driver.Error
				switch {
				case !test.refused && err != nil:
					t.Errorf("%s: %v", request.SQL, err)
				case test.refused && (!errors.As(err, &refused) || refused.Class != driver.ClassSQL && refused.Class != driver.ClassDenied && refused.Class != driver.ClassTooLarge):
					t.Errorf("%s: %v", request.SQL, err)
				}
			}
			equalContent(ctx, t, nodes)
		})
	}
}

// TestEndlessWrite proves that an endless write ends at a limit with the same result on every node, with and without
// rows, and also on a node that is killed during it. The next write is executed.
func TestEndlessWrite(t *testing.T) {
	for _, test := range []struct{ name, column, limit string }{
		{"without rows", "count(*)", "sql.max_steps"},
		{"of rows", "i", "sql.max_rows"},
	} {
		t.Run(test.name, func(t *testing.T) {
			// The write does not become heavy before its limit, so every node executes it until then. Without
			// free space for many times sql.light_bytes, it would end in the leader's trial, so that keeps its default.
			nodes := trioWith(t, "--set", fmt.Sprint("sql.max_rows=", sized(250_000, 500_000)),
				"--set", fmt.Sprint("sql.max_steps=", sized(10_000_000, 20_000_000)),
				"--set", "sql.light_rows=1000000", "--set", "sql.light_steps=40000000")
			ctx := harness.Timeout(t, 4*harness.Patience)
			nodes[0].Exec("create table t(a)")
			followers := Except(nodes, LeaderOf(t, nodes...))
			// The leader remembers slow statements and tries them first, so each write has a name of its own.
			endless := func(name int) driver.Request {
				return driver.Request{SQL: fmt.Sprintf(`insert into t with recursive n%d(i) as
					(select 1 union all select i + 1 from n%[1]d) select %s from n%[1]d`, name, test.column)}
			}
			expectLimit := func(err error) {
				t.Helper()
				refused, is := errors.AsType[*driver.Error](err)
				if !is || refused.Class != driver.ClassTooLarge || !strings.Contains(refused.Message, test.limit) {
					t.Errorf("the write returns %v", err)
				}
			}
			followers[1].EventuallyValue(int64(0), "select count(*) from t")
			// The other follower is killed while it applies an entry, and applies it again after the restart. The writes
			// go on until then, because one of them can end before a busy machine has answered two requests.
			var writer sync.WaitGroup
			writing, stop := context.WithCancel(ctx)
			defer writer.Wait()
			defer stop()
			writer.Go(func() {
				for name := 1; writing.Err() == nil; name++ {
					expectLimit(send(ctx, followers[0], endless(name)))
				}
			})
			followers[1].awaitRunningEntry()
			followers[1].Kill()
			stop()
			writer.Wait()
			heavy := endless(0)
			heavy.Heavy = true // it ends in the leader's trial
			expectLimit(send(ctx, followers[0], heavy))
			followers[1].Start()
			if err := send(ctx, followers[0], driver.Request{SQL: "insert into t values('next')"}); err != nil {
				t.Error(err)
			}
			equalContent(ctx, t, nodes)
			for _, p := range nodes { // a node with another result chain detects this and is not healthy
				p.Await()
				p.EventuallyValue("next", "select group_concat(a) from t")
			}
		})
	}
}

// awaitRunningEntry waits until the node reports twice in a row that it applies the same committed entry.
func (p *Process) awaitRunningEntry() {
	p.t.Helper()
	var before string
	p.eventually("to apply an entry", func(ctx context.Context) error {
		rows, err := harness.ControlAt(ctx, p.Config(), "status")
		if err != nil {
			return err
		}
		indexes := make(map[any]uint64)
		for _, row := range rows {
			if row[0] == "applied" || row[0] == "commit" {
				if indexes[row[0]], err = strconv.ParseUint(row[1].(string), 10, 64); err != nil {
					return err
				}
			}
		}
		now := fmt.Sprint(indexes)
		if indexes["applied"] < indexes["commit"] && now == before {
			return nil
		}
		before = now
		return fmt.Errorf("it reports %s", now)
	})
}
