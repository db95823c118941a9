package nodes_test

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
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// isLocked checks SQLite's error for a lock that another session holds.
func isLocked(t testing.TB, a answer, stands sqlpb.Transaction) {
	t.Helper()
	a.fails(t, sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, stands, "database is locked: the transaction of session ")
	if a.err.Code != 5 || a.err.ExtendedCode != 5 {
		t.Errorf("the code is %d", a.err.ExtendedCode)
	}
}

// BEGIN does not take the write lock. The first statement does, also if it only reads. If it cannot, the transaction
// remains open.
func TestFirstStatementTakesLock(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		for i := range c.nodes {
			t.Logf("at node %d", i+1)
			r, other, writer := c.raw(i), c.raw((i+1)%3), c.open((i+2)%3)
			mustRun(t, writer, "delete from t")
			r.begin(&sqlpb.Begin{}).well(t, isOpen)
			other.begin(&sqlpb.Begin{TimeoutMs: 100}).well(t, isOpen)
			mustRun(t, writer, "insert into t values(1)")
			if got := r.in("select count(*) from t").well(t, isOpen); fmt.Sprint(got.rows) != "[[1]]" {
				t.Errorf("the transaction reads %v", got.rows)
			}
			isLocked(t, other.in("insert into t values(2)"), isOpen)
			other.commit(1).well(t, isNone) // without a statement
			other.begin(&sqlpb.Begin{}).well(t, isOpen)
			other.rollback().well(t, isNone)
			isLocked(t, other.begin(&sqlpb.Begin{Immediate: true, TimeoutMs: 100}), isNone)
			other.execute(&sqlpb.Execute{Seq: 2, TimeoutMs: 100}, "insert into t values(3)")
			isLocked(t, other.answer(), isNone)
			other.begin(&sqlpb.Begin{TimeoutMs: 100}).well(t, isOpen)
			isLocked(t, other.in("insert into t values(4)"), isOpen)
			r.in("insert into t values(5)").well(t, isOpen)
			r.commit(1).well(t, isNone)
			other.in("insert into t values(6)").well(t, isOpen)
			other.commit(3).well(t, isNone)
			expect(t, writer, driver.Request{SQL: "select group_concat(a) from t", Level: driver.LevelLinearizable}, "[[1,5,6]]")
		}
	})
}

// A client may send the first request of a transaction without waiting for the answer to Begin, also if its user may only
// read.
func TestBeginIsFollowedAtOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a); insert into t values(1)")
	for _, role := range []identity.Role{identity.RoleWrite, identity.RoleRead} {
		r := greetedAs(t, n, credential(t, dir, role), good)
		for range 200 {
			r.id++
			begin := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: &sqlpb.Begin{Id: r.id}}}
			if err := r.Send(begin); err != nil {
				t.Fatal(err)
			}
			r.execute(&sqlpb.Execute{InTransaction: true}, "select a from t")
			r.answer().well(t, isOpen)
			if got := r.answer().well(t, isOpen); fmt.Sprint(got.rows) != "[[1]]" {
				t.Fatalf("%v reads %v", role, got.rows)
			}
			r.rollback().well(t, isNone)
		}
	}
}

// The answer to a Begin waits for the request that has arrived with it, but not for a frame that has no answer.
func TestBeginIsFollowedByCancel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := greetedAs(t, openNode(t, dir), credential(t, dir, identity.RoleWrite), good)
	if err := r.Send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: &sqlpb.Begin{Id: 2}}}); err != nil {
		t.Fatal(err)
	}
	r.cancel(1)
	r.answer().well(t, isOpen)
}

// Programs recognize an error of the lock by its class, by SQLite's code and by SQLite's text, also if the deadline of
// their context ends the wait.
func TestBusyIsNotCancelled(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		holder := c.raw(leader)
		holder.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
		for i := range c.nodes {
			conn := c.open(i)
			for _, statement := range []string{"insert into t values(1)", "begin immediate"} {
				for range 5 {
					ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
					_, err := conn.Execute(ctx, driver.Request{SQL: statement})
					cancel()
					var failed *driver.Error
					if !errors.As(err, &failed) || !errors.Is(err, driver.ErrBusy) || !errors.Is(err, context.DeadlineExceeded) || failed.Code != 5 ||
						!strings.HasPrefix(err.Error(), "database is locked") {
						t.Errorf("node %d, %s: %v", i+1, statement, err)
					}
				}
			}
		}
	})
}

// Another connection of a pool can write between Begin and the first statement of a transaction.
func TestWriteBetweenBeginAndStatement(t *testing.T) {
	n := openNode(t, t.TempDir())
	pool := sql.OpenDB(n.Connector())
	defer pool.Close()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(pool.Exec("create table foo(id integer primary key, name text)"))
	tx, err := pool.Begin()
	must(nil, err)
	defer tx.Rollback()
	must(pool.Exec("insert into foo(id, name) values(?, ?)", 1, "bob"))
	rows, err := tx.Query("select name from foo where id = ?", 1)
	must(nil, err)
	defer rows.Close()
	if !rows.Next() {
		t.Errorf("no row: %v", rows.Err())
	}
}

// A transaction remains open if its commit fails because of a deferred foreign key. Its later statements are not executed
// alone.
func TestCommitFails(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(c.leader()), "create table p(a primary key); create table c(a references p deferrable initially deferred)")
		for i := range c.nodes {
			conn, other := c.open(i), c.open((i+1)%3)
			for _, ends := range [][2]string{{"begin", "commit"}, {"savepoint s", "release s"}} {
				mustRun(t, conn, ends[0])
				mustRun(t, conn, "insert into c values(1)")
				for range 2 {
					if _, err := run(t, conn, driver.Request{SQL: ends[1]}); !errors.Is(err, driver.ErrForeignKey) || conn.Transaction() != driver.TxOpen {
						t.Errorf("node %d, %s: %v, transaction %d", i+1, ends[1], err, conn.Transaction())
					}
				}
				mustRun(t, conn, "insert into p values(1)")
				expect(t, other, driver.Request{SQL: "select count(*) from p", Level: driver.LevelLinearizable}, "[[0]]")
				mustRun(t, conn, ends[1])
				mustRun(t, other, "delete from c")
				mustRun(t, other, "delete from p")
			}
		}
	})
}

// The leader may change between BEGIN and the first statement, through a transfer and through a failure.
func TestLeaderChangesAfterBegin(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(c.leader()), "create table t(a)")
		var sessions []*raw
		for i := range c.nodes {
			r := c.raw(i)
			r.begin(&sqlpb.Begin{}).well(t, isOpen)
			sessions = append(sessions, r)
		}
		former := c.leader()
		mustControl(t, c.open(former), "transfer")
		for i, r := range sessions {
			r.in(fmt.Sprintf("insert into t values(%d)", i)).well(t, isOpen)
			r.commit(1).well(t, isNone)
			r.begin(&sqlpb.Begin{}).well(t, isOpen)
		}
		next := c.leader()
		if next == former {
			t.Error("the leader has not changed")
		}
		c.nodes[next].kill()
		sessions[former].in("insert into t values(3)").well(t, isOpen)
		sessions[former].commit(2).well(t, isNone)
		expect(t, c.open(former), driver.Request{SQL: "select group_concat(a) from t"}, "[[0,1,2,3]]")
	})
}

// A transaction of a client that disconnects or dies does not delay other writers until the idle limit.
func TestClientDisappears(t *testing.T) {
	t.Parallel()
	configure := func(_ int, config *db.Config) { config.TransactionIdle, config.TransactionTime = time.Hour, time.Hour }
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		for i := range c.nodes {
			for _, killed := range []bool{false, true} {
				r := c.raw(i)
				r.begin(&sqlpb.Begin{}).well(t, isOpen)
				r.in("insert into t values(1)").well(t, isOpen)
				if killed { // without the answer, the kernel resets the connection
					r.in("select * from t")
				}
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
				mustRun(t, c.open((i+1)%3), "insert into t values(2)")
			}
		}
		expect(t, c.open(leader), driver.Request{SQL: "select count(*) from t where a = 1"}, "[[0]]")
	})
}
