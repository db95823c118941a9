package testcluster_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// pool opens a pool whose sessions begin on a node.
func pool(c *whole.Cluster, n *whole.Node) *sql.DB {
	db := sql.OpenDB(connectorAt(c, n))
	c.Cleanup(func() { db.Close() })
	return db
}

// one executes a query and returns its only value as text.
func one(t *testing.T, ctx context.Context, q interface {
	QueryRowContext(context.Context, string, ...any) *sql.Row
}, query string) string {
	t.Helper()
	var got string
	if err := q.QueryRowContext(ctx, query).Scan(&got); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return got
}

// Transactions of database/sql work on every node, with BeginTx and with SQL statements. A transaction that remains
// open when a connection returns to its pool is rolled back.
func TestTransactionsOfDatabaseSQL(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		ctx := harness.Timeout(t, 2*harness.Patience)
		c.Node(1).Exec("create table t(id integer primary key, a unique)")
		for _, node := range c.Nodes() {
			db := pool(c, node)
			db.SetMaxOpenConns(1)
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			must(db.ExecContext(ctx, "delete from t"))
			tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelSerializable})
			must(nil, err)
			must(tx.ExecContext(ctx, "insert into t(a) values(?)", "one"))
			if _, err := tx.ExecContext(ctx, "insert into t(a) values('two'), ('one')"); !errors.Is(err, driver.ErrUnique) {
				t.Errorf("a duplicate key: %v", err)
			}
			must(tx.ExecContext(ctx, "savepoint s; insert into t(a) values('gone'); rollback to s"))
			rows, err := tx.QueryContext(ctx, "select id from t")
			must(nil, err)
			for rows.Next() { // while the result is open
				must(tx.ExecContext(ctx, "insert into t(a) values('three')"))
			}
			must(nil, errors.Join(rows.Err(), rows.Close()))
			if got := one(t, ctx, tx, "insert into t(a) values('four') returning a"); got != "four" {
				t.Errorf("returned %s", got)
			}
			must(nil, tx.Commit())
			if got := one(t, ctx, db, "select group_concat(a) from (select a from t order by id)"); got != "one,three,four" {
				t.Errorf("%v has %s", node, got)
			}
			tx, err = db.BeginTx(ctx, nil)
			must(nil, err)
			must(tx.ExecContext(ctx, "delete from t"))
			must(nil, tx.Rollback())
			tx, err = db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
			must(nil, err)
			if got := one(t, ctx, tx, "select count(*) from t"); got != "3" {
				t.Errorf("a read-only transaction reads %s", got)
			}
			if _, err := tx.ExecContext(ctx, "delete from t"); !errors.Is(err, driver.ErrDenied) {
				t.Errorf("a write in a read-only transaction: %v", err)
			}
			must(nil, tx.Commit())

			conn, err := db.Conn(ctx)
			must(nil, err)
			must(conn.ExecContext(ctx, "BEGIN IMMEDIATE;"))
			must(conn.ExecContext(ctx, "delete from t"))
			if _, err := conn.BeginTx(ctx, nil); err == nil {
				t.Error("a nested transaction began")
			}
			must(nil, conn.Close())
			if got := one(t, ctx, db, "select count(*) from t"); got != "3" {
				t.Errorf("after a connection with an open transaction was returned, %s rows remain", got)
			}
			conn, err = db.Conn(ctx)
			must(nil, err)
			must(conn.ExecContext(ctx, "begin"))
			must(conn.ExecContext(ctx, "update t set a = a || '!'"))
			must(conn.ExecContext(ctx, "end transaction"))
			if _, err := conn.ExecContext(ctx, "commit"); err == nil || !strings.Contains(err.Error(), "no transaction is active") {
				t.Errorf("a commit without a transaction: %v", err)
			}
			must(nil, conn.Close())
			if got := one(t, ctx, db, "select min(a) from t"); got != "four!" {
				t.Errorf("after a transaction with SQL statements: %s", got)
			}
		}
	})
}

// A transaction ends when its node fails. Its later statements fail, and RunTx repeats it on another node.
func TestTransactionLosesItsNode(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		ctx := harness.Timeout(t, 2*harness.Patience)
		c.Node(1).Exec("create table t(a)")
		for round, which := range []struct {
			connected  int  // number of nodes after the leader
			killLeader bool // and not the node to which the client is connected
		}{{0, false}, {1, false}, {1, true}} {
			leader := c.Leader()
			victim := c.Node((leader.Number()+which.connected-1)%3 + 1)
			db := pool(c, victim)
			runs := 0
			err := driver.RunTx(ctx, db, nil, func(tx *sql.Tx) error {
				if runs++; runs > 1 {
					_, err := tx.ExecContext(ctx, "insert into t values(?)", round)
					return err
				}
				if _, err := tx.ExecContext(ctx, "insert into t values('lost')"); err != nil {
					return err
				}
				if which.killLeader {
					victim = leader
				}
				victim.Kill()
				_, err := tx.ExecContext(ctx, "insert into t values('lost too')")
				var failed *driver.Error
				if !errors.As(err, &failed) || failed.Retry != driver.RetryTransaction {
					t.Errorf("a statement after the failure: %v", err)
				}
				if _, again := tx.ExecContext(ctx, "insert into t values('lost again')"); !errors.As(again, &failed) || failed.Retry != driver.RetryTransaction {
					t.Errorf("the next statement: %v", again)
				}
				return err
			})
			if err != nil || runs < 2 {
				t.Errorf("after %d runs: %v", runs, err)
			}
			victim.Start()
		}
		if got := one(t, driver.WithLevel(ctx, driver.LevelLinearizable), pool(c, c.Node(1)), "select group_concat(a) from t"); got != "0,1,2" {
			t.Errorf("the table contains %s", got)
		}
	})
}

// The result of a commit during which the leader fails is correct.
func TestCommitTellsTheTruth(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		ctx := harness.Timeout(t, 2*harness.Patience)
		c.Node(1).Exec("create table t(id integer primary key, b)")
		done, undone := 0, 0
		for round := range 4 {
			// The restarted node must follow again: the leader needs it for a majority without the client's node.
			c.Node(1).Exec("insert into t(b) values('before')")
			sameContent(c)
			leader, follower := c.Leader(), c.Follower()
			db, count := pool(c, follower), fmt.Sprintf("select count(*) from t where b = %d", round)
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := tx.ExecContext(ctx, "insert into t(b) values(?)", round); err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			if answerLost := round%2 == 1; answerLost {
				// The leader receives the commit, but its answer does not reach the client's node.
				c.Network.Cut(whole.Between(leader.Number(), follower.Number()), 0)
				go func() { ended <- tx.Commit() }()
				awaitValue(c, count, "1", leader)
			} else {
				go func() { ended <- tx.Commit() }()
			}
			leader.Kill()
			c.Network.Heal()
			committed := <-ended
			if committed != nil && round%2 == 1 {
				t.Errorf("committing a committed transaction returns %v", committed)
			}
			var failed *driver.Error
			rows := "1"
			switch {
			case committed == nil:
				done++
			case errors.As(committed, &failed) && failed.Retry == driver.RetryTransaction:
				undone++
				rows = "0"
			default:
				t.Fatalf("the commit returns %v", committed)
			}
			if got := one(t, driver.WithLevel(ctx, driver.LevelLinearizable), db, count); got != rows {
				t.Errorf("the commit returns %v, but %s rows exist", committed, got)
			}
			leader.Start()
		}
		t.Logf("%d committed, %d not committed", done, undone)
		if done < 2 {
			t.Errorf("%d of 4 transactions were committed", done)
		}
	})
}

// A commit is answered while the next transaction executes a long query. That query still has the right result.
func TestLongQueryDelaysNoCommit(t *testing.T) {
	// The election timeout is so long that the leader remains while it gets no acknowledgements.
	configure := func(_ int, config *db.Config) { config.ElectionTimeout = 5 * time.Second }
	simulate(t, whole.Options{RealTime: true, Configure: configure}, func(t *testing.T, c *whole.Cluster) {
		ctx := harness.Timeout(t, 2*harness.Patience)
		leader := c.Leader()
		leader.Exec("create table t(a)")
		db := pool(c, leader)
		begin := func() *sql.Tx {
			tx, err := db.BeginTx(ctx, nil)
			harness.Must(t, err)
			_, err = tx.ExecContext(ctx, "insert into t values(1)")
			harness.Must(t, err)
			return tx
		}
		const query = "with recursive n(i) as (select 1 union all select i + 1 from n limit %d) select count(*) + (select count(*) from t) from n"
		for _, rows := range []int{300_000, -1} { // the second query never ends
			first := begin()
			c.Network.Cut(func(from, to int) bool { return from != 0 && to == leader.Number() }, 0)
			committed, answered := make(chan error, 1), make(chan error, 1)
			go func() { committed <- first.Commit() }()
			second := begin()
			running, cancel := context.WithCancel(ctx)
			var got int
			go func() { answered <- second.QueryRowContext(running, fmt.Sprintf(query, rows)).Scan(&got) }()
			c.Until("the query to run", func() error {
				sessions, err := leader.Control("sessions")
				if err == nil && len(answered) == 0 && !strings.Contains(fmt.Sprint(sessions), "with recursive") {
					err = fmt.Errorf("the sessions are %v", sessions)
				}
				return err
			})
			c.Network.Heal()
			harness.Must(t, <-committed)
			if rows < 0 {
				if len(answered) > 0 {
					t.Errorf("the commit has ended the query: %v", <-answered)
				}
				cancel()
				harness.Must(t, second.Rollback())
				return
			}
			if err := errors.Join(<-answered, second.Commit()); err != nil || got != rows+2 {
				t.Errorf("the query returns %d, %v, want %d", got, err, rows+2)
			}
			cancel()
		}
	})
}
