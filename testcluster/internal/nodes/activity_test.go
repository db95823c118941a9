package nodes_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	typed "github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

type listedSession struct {
	ID               string `column:"id"`
	State            string `column:"state"`
	Statement        string `column:"statement"`
	WaitsFor         string `column:"waits_for"`
	BlockedBy        string `column:"blocked_by"`
	BlockerStatement string `column:"blocker_statement"`
}

type listedStatement struct {
	Statement string `column:"statement"`
	Scanned   int64  `column:"scanned,null"`
	Plan      string `column:"plan,optional"`
}

type timedStatement struct {
	Statement string  `column:"statement"`
	Seconds   float64 `column:"seconds"`
	Waited    float64 `column:"waited"`
}

// rowWith returns the only row of a verb that contains a text.
func rowWith[T any](t *testing.T, conn *driver.Conn, text, verb string, args ...string) T {
	t.Helper()
	all, err := typed.Query[T](t.Context(), typed.New(conn.Control), verb, args...)
	noError(t, err)
	found := slices.DeleteFunc(slices.Clone(all), func(row T) bool { return !strings.Contains(fmt.Sprint(row), text) })
	if len(found) != 1 {
		t.Fatalf("%d rows of %s contain %q: %+v", len(found), verb, text, all)
	}
	return found[0]
}

func TestSessionsShowWaits(t *testing.T) {
	t.Parallel()
	o := whole.Options{Configure: func(_ int, config *db.Config) { config.TransactionIdle = time.Minute }}
	withCluster(t, o, func(t *testing.T, c *cluster) {
		first, second := (c.leader()+1)%3, (c.leader()+2)%3
		holder, waiter, operator := c.open(first), c.open(second), c.open(c.leader())
		mustRun(t, holder, "create table t(a)")
		mustRun(t, holder, "begin immediate")
		mustRun(t, holder, "delete from t")
		done := make(chan error, 1)
		insert := func() {
			_, err := run(t, waiter, driver.Request{SQL: "insert into t values(1)"})
			done <- err
		}
		go insert()
		time.Sleep(100 * time.Millisecond)
		blocker := rowWith[listedSession](t, operator, "idle in a transaction", "sessions")
		got := rowWith[listedSession](t, operator, "insert into", "sessions")
		if got.WaitsFor != "write lock" || got.BlockedBy != blocker.ID || got.BlockerStatement != "delete from t" {
			t.Errorf("behind %+v, the writer is %+v", blocker, got)
		}
		mustControl(t, operator, "cancel", got.BlockedBy)
		noError(t, <-done)

		const endless = "with recursive n(i) as (select 1 union all select i+1 from n) select zeroblob(100000) from n"
		unread, err := waiter.Execute(t.Context(), driver.Request{SQL: endless})
		noError(t, err)
		time.Sleep(time.Second)
		if got := rowWith[listedSession](t, operator, "recursive", "sessions"); got.WaitsFor != "client" {
			t.Errorf("with unread rows, the reader is %+v", got)
		}
		noError(t, unread.Close())

		absent := c.nodes[first].Status().Name + " did not answer"
		c.nodes[first].kill()
		rowWith[listedSession](t, operator, absent, "sessions")
		rowWith[listedStatement](t, operator, absent, "statements")
		rowWith[listedStatement](t, operator, absent, "plans")
	})
}

// Whichever statement of a program waits for the write lock, top and the slow log show that time, and only once.
func TestTopShowsLockWaits(t *testing.T) {
	t.Parallel()
	const held, insert = 2 * time.Second, "insert into t values(1)"
	for name, program := range map[string][]string{
		"a single write": {insert},
		"deferred":       {"begin", insert, "commit"},
		"immediate":      {"begin immediate", insert, "commit"},
		"concurrent":     {"begin concurrent", insert, "commit"},
	} {
		for place, offset := range map[string]int{"the leader": 0, "a follower": 1} {
			t.Run(name+" at "+place, func(t *testing.T) {
				var slow slowLog
				o := whole.Options{Nodes: 2, Configure: func(_ int, config *db.Config) {
					config.SlowStatement = time.Second
					config.Logger = slog.New(&slow)
				}}
				withCluster(t, o, func(t *testing.T, c *cluster) {
					holder, waiter := c.open(c.leader()), c.open((c.leader()+offset)%2)
					mustRun(t, holder, "create table t(a)")
					mustRun(t, holder, "begin immediate")
					mustRun(t, holder, "delete from t")
					released := make(chan error, 1)
					time.AfterFunc(held, func() { released <- holder.Commit(t.Context()) })
					for _, sql := range program {
						mustRun(t, waiter, sql)
					}
					noError(t, <-released)
					all, err := typed.Query[timedStatement](t.Context(), typed.New(holder.Control), "statements")
					noError(t, err)
					var waited, seconds float64
					for _, listed := range all {
						waited += listed.Waited
						seconds += listed.Seconds
					}
					shown := map[string]float64{"waited": waited, "seconds": seconds, "the log": slow.seconds()}
					for what, got := range shown {
						if math.Abs(got-held.Seconds()) > 0.2 {
							t.Errorf("%s has %.2f s, want %v: %+v", what, got, held, all)
						}
					}
				})
			})
		}
	}
}

// slowLog is a log that only adds up the waits of slow statements.
type slowLog struct{ waited atomic.Int64 }

func (l *slowLog) Enabled(context.Context, slog.Level) bool { return true }
func (l *slowLog) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l *slowLog) WithGroup(string) slog.Handler            { return l }
func (l *slowLog) seconds() float64                         { return time.Duration(l.waited.Load()).Seconds() }

func (l *slowLog) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if r.Message == "slow statement" && a.Key == "waited" {
			l.waited.Add(int64(a.Value.Duration()))
		}
	}
	return nil
}

func TestTopExplainsMissingIndex(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 2}, func(t *testing.T, c *cluster) {
		conn, operator := c.open(1), c.open(0)
		mustRun(t, conn, `create table customer(id integer primary key); create table card(id integer primary key references customer);
			create table item(code, owner references customer);
			with recursive n(i) as (select 1 union all select i+1 from n limit 100000) insert into item(code) select i from n`)
		lookups := []string{"select owner from item where code = ", "delete from item where code = -", "select code from item where code = "}
		check := func(wantScanned int64, wantPlan string) {
			t.Helper()
			time.Sleep(time.Minute)
			for _, sql := range []string{lookups[0] + "7", lookups[1] + "7", "begin immediate", lookups[2] + "7", "commit"} {
				mustRun(t, conn, sql)
			}
			for _, text := range lookups {
				listed := rowWith[listedStatement](t, operator, text, "statements", "30s")
				explained := rowWith[listedStatement](t, operator, text, "plans", "30s")
				if listed.Scanned != wantScanned || explained.Scanned != wantScanned || !strings.Contains(explained.Plan, wantPlan) {
					t.Errorf("got %+v and %+v, want %d rows and %q", listed, explained, wantScanned, wantPlan)
				}
			}
		}
		check(99999, "SCAN item  <- may read all rows") // as "Fullscan Steps" of sqlite3
		mustRun(t, conn, "create index by_code on item(code)")
		check(0, "INDEX by_code")
		if got := rowWith[listedStatement](t, operator, lookups[0], "statements"); got.Scanned != 99999 {
			t.Errorf("since the start: %+v", got)
		}
		if got := rowWith[listedStatement](t, operator, "foreign key", "plans"); !strings.HasSuffix(got.Statement, `"item"("owner")`) {
			t.Errorf("the foreign key is %+v", got)
		}
		time.Sleep(time.Minute)
		mustRun(t, conn, "select name from sqlite_schema")
		rowWith[listedStatement](t, operator, "SCAN sqlite_schema", "plans", "30s")
		mustRun(t, conn, "insert into customer select max(code) from item")
		mustRun(t, conn, "insert into item values(1, 100000)")
		rowWith[listedStatement](t, operator, "SEARCH item", "plans", "30s")
		if got := rowWith[listedStatement](t, operator, "into item values", "plans", "30s"); got.Plan != "" {
			t.Errorf("an insert of values has the plan %q", got.Plan)
		}
	})
}

// A plan is that of the original statement, or there is none.
func TestTopExplainsNoGarbledText(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		conn := c.open(0)
		mustRun(t, conn, "create table job(id integer primary key, state); create table s(a, b, c, d)")
		mustRun(t, conn, "create table doc(id integer primary key, d); create index k on doc(d ->> 'k')")
		mustRun(t, conn, "create view docs as select * from doc; create table usr(email, name, gone, kind)")
		mustRun(t, conn, "create index u on usr(email) where gone is null; create index a on usr(name) where kind = 1")
		mustRun(t, conn, "pragma quoted_strings=on")
		for sql, want := range map[string]string{
			`update "job" set "state" = 1 where "id" = 7`:              "no plan: words in double quotes are hidden",
			`delete from "job" where "job"."id" = 7`:                   "SEARCH job USING INTEGER PRIMARY KEY",
			"insert into s select id, 0, 1, 'x' from job":              "SCAN job",
			"select d from doc where d ->> 'k' = 'a'":                  `whether it uses the index "k"`,
			"select id from doc where id = 7":                          "SEARCH doc USING INTEGER PRIMARY KEY",
			"select * from docs where d ->> 'k' = 'a'":                 `whether it uses the index "k"`,
			"select name from usr where kind = 1 and name = 'a'":       `whether it uses the index "a"`,
			"select email from usr order by name limit 3":              "SCAN usr",
			"select gone from usr where name = 'a'":                    "SCAN usr",
			"select a from s join doc on id = a where b = 1":           "SCAN s",
			"select state from job order by 1":                         "USE TEMP B-TREE FOR ORDER BY",
			"insert into s values(1, 2, 3, (select max(id) from job))": "no plan: its VALUES are shortened",
		} {
			time.Sleep(time.Minute)
			mustRun(t, conn, sql)
			beginning := strings.Join(strings.Fields(sql)[:3], " ")
			got := rowWith[listedStatement](t, conn, "{"+beginning, "plans", "30s")
			if !strings.Contains(got.Plan, want) {
				t.Errorf("%s: got %+v, want %q", sql, got, want)
			}
		}
	})
}
