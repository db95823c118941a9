package nodes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	isOpen   = sqlpb.Transaction_TRANSACTION_OPEN
	isFailed = sqlpb.Transaction_TRANSACTION_FAILED
	isNone   = sqlpb.Transaction_TRANSACTION_NONE
	again    = sqlpb.Retry_RETRY_TRANSACTION
)

func (r *raw) begin(b *sqlpb.Begin) answer {
	r.Helper()
	r.id++
	b.Id = r.id
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: b}})
	return r.answer()
}

func (r *raw) commit(seq uint64) answer {
	r.Helper()
	r.id++
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Commit{Commit: &sqlpb.Commit{Id: r.id, Seq: seq}}})
	return r.answer()
}

func (r *raw) rollback() answer {
	r.Helper()
	r.id++
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Rollback{Rollback: &sqlpb.Rollback{Id: r.id}}})
	return r.answer()
}

// in executes SQL in the session's transaction.
func (r *raw) in(sql string) answer {
	r.Helper()
	r.execute(&sqlpb.Execute{InTransaction: true}, sql)
	return r.answer()
}

// well checks that a request succeeded and that the transaction has a state.
func (a answer) well(t testing.TB, stands sqlpb.Transaction) answer {
	t.Helper()
	if a.err != nil {
		t.Fatalf("the request failed: %v", a.err)
	}
	if got := a.dones[len(a.dones)-1].Transaction; got != stands {
		t.Fatalf("the transaction is %v, not %v", got, stands)
	}
	return a
}

// fails checks the error of a request and the state of the transaction after it.
func (a answer) fails(t testing.TB, class sqlpb.Class, retry sqlpb.Retry, stands sqlpb.Transaction, says string) {
	t.Helper()
	if a.err == nil || a.err.Class != class || a.err.Retry != retry || a.err.Transaction != stands || !strings.Contains(a.err.Message, says) {
		t.Fatalf("the result is %v, not class %v, %v, %v, %q", a, class, retry, stands, says)
	}
}

// A transaction is atomic on every node to which its session is connected. It sees its own writes, others see them only
// after the commit, and other writers wait for its end.
func TestTransactionAnywhere(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(id integer primary key, a unique)")
		for i := range c.nodes {
			t.Logf("at node %d", i+1)
			r, other := c.raw(i), c.open((i+1)%3)
			mustRun(t, other, "delete from t")
			r.begin(&sqlpb.Begin{}).well(t, isOpen)
			r.in("insert into t(a) values('one')").well(t, isOpen)
			if got := r.in("insert into t(a) values('two') returning a").well(t, isOpen); fmt.Sprint(got.rows) != "[[two]]" {
				t.Errorf("returned %v", got.rows)
			}
			r.in("insert into t(a) values('three'), ('one')").fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isOpen, "UNIQUE")
			r.in("savepoint s; insert into t(a) values('gone'); rollback to s").well(t, isOpen)
			if got := r.in("select group_concat(a) from t").well(t, isOpen); fmt.Sprint(got.rows) != "[[one,two]]" {
				t.Errorf("the transaction reads %v", got.rows)
			}
			expect(t, other, driver.Request{SQL: "select count(*) from t", Level: driver.LevelLinearizable}, "[[0]]")
			written := make(chan error, 1)
			go func() {
				_, err := run(t, other, driver.Request{SQL: "insert into t(a) values('behind')"})
				written <- err
			}()
			r.in("update t set a = a || (select count(*) from t)").well(t, isOpen)
			r.commit(1).well(t, isNone)
			if err := <-written; err != nil {
				t.Errorf("the waiting writer: %v", err)
			}
			for j := range c.nodes {
				expect(t, c.open(j), driver.Request{SQL: "select group_concat(a) from (select a from t order by id)", Level: driver.LevelLinearizable}, "[[one2,two2,behind]]")
			}
			r.execute(&sqlpb.Execute{}, "select 1")
			r.answer().well(t, isNone)
		}
	})
}

// A transaction that is rolled back, abandoned or undone has no effect and releases the write lock.
func TestTransactionUndone(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	other := open(t, n, dir)
	mustRun(t, other, "create table t(id integer primary key, a unique); insert into t(a) values('one')")
	for name, end := range map[string]func(t *testing.T, r *raw){
		"rollback":   func(t *testing.T, r *raw) { r.rollback().well(t, isNone) },
		"disconnect": func(t *testing.T, r *raw) { r.Close() },
		"killed": func(t *testing.T, r *raw) {
			r.in("insert or rollback into t(a) values('one')").fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isNone, "UNIQUE")
			r.in("select 1").fails(t, sqlpb.Class_CLASS_PROTOCOL, again, isNone, "no transaction")
			r.rollback().well(t, isNone)
		},
		"foreign key": func(t *testing.T, r *raw) {
			r.in("create table p(id primary key); create table c(p references p deferrable initially deferred); insert into c values(1)").well(t, isOpen)
			r.commit(1).fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isOpen, "FOREIGN KEY")
			r.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := greeted(t, n, dir)
			r.begin(&sqlpb.Begin{}).well(t, isOpen)
			r.in("insert into t(a) values('gone')").well(t, isOpen)
			end(t, r)
			mustRun(t, other, "insert into t(a) values('gone'); delete from t where a = 'gone'")
		})
	}
}

// A request that is invalid in the current state of the transaction fails and does not change that state.
func TestTransactionRefusals(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a); insert into t values(1)")
	r := greeted(t, n, dir)
	r.in("insert into t values(2)").fails(t, sqlpb.Class_CLASS_PROTOCOL, again, isNone, "no transaction")
	r.commit(0).fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isNone, "cannot commit - no transaction is active")
	r.rollback().well(t, isNone)
	r.begin(&sqlpb.Begin{}).well(t, isOpen)
	r.begin(&sqlpb.Begin{}).fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isOpen, "cannot start a transaction within a transaction")
	for _, refused := range []string{"commit", "attach 'x' as y", "select * from _rsqld_meta", "not sql", "select ?", "release none"} {
		if a := r.in(refused); a.err == nil || a.err.Transaction != isOpen {
			t.Errorf("%q: %v", refused, a)
		}
	}
	r.execute(&sqlpb.Execute{InTransaction: true, ReadOnly: true}, "insert into t values(2)")
	r.answer().fails(t, sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, isOpen, "readonly database")
	r.execute(&sqlpb.Execute{InTransaction: true, Atomic: true}, "insert into t values(3); insert into nowhere values(1)")
	r.answer().fails(t, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, isOpen, "nowhere")
	r.execute(&sqlpb.Execute{InTransaction: true, Atomic: true}, "insert into t values(4); insert into t values(5)")
	r.answer().well(t, isOpen)
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: wire.NewControl(77, "set", "sql.max_rows=5")}})
	r.answer().fails(t, sqlpb.Class_CLASS_PROTOCOL, sqlpb.Retry_RETRY_NEVER, isOpen, "inside a transaction")
	r.id = 77
	r.commit(1).well(t, isNone)
	expect(t, open(t, n, dir), driver.Request{SQL: "select group_concat(a) from t"}, "[[1,4,5]]")

	reader := greetedAs(t, n, credential(t, dir, identity.RoleRead), good)
	reader.begin(&sqlpb.Begin{Immediate: true}).fails(t, sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, isNone, "readonly database")
	reader.begin(&sqlpb.Begin{}).well(t, isOpen)
	reader.in("select * from t").well(t, isOpen)
	reader.in("insert into t values(6)").fails(t, sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, isOpen, "readonly database")
}

// A read-only transaction reads one snapshot on any node and does not block writers.
func TestReadOnlyTransaction(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		follower := (c.leader() + 1) % 3
		writer := c.open(c.leader())
		mustRun(t, writer, "create table t(a); insert into t values(1)")
		r := c.raw(follower)
		r.begin(&sqlpb.Begin{ReadOnly: true, Level: sqlpb.Level_LEVEL_LINEARIZABLE}).well(t, isOpen)
		mustRun(t, writer, "insert into t values(2)")
		for range 2 {
			if got := r.in("select count(*) from t").well(t, isOpen); fmt.Sprint(got.rows) != "[[1]]" {
				t.Errorf("the transaction reads %v", got.rows)
			}
		}
		r.in("insert into t values(3)").fails(t, sqlpb.Class_CLASS_DENIED, sqlpb.Retry_RETRY_NEVER, isOpen, "attempt to write a readonly database")
		r.commit(1).well(t, isNone)
		r.begin(&sqlpb.Begin{ReadOnly: true, Level: sqlpb.Level_LEVEL_LINEARIZABLE}).well(t, isOpen)
		if got := r.in("select count(*) from t").well(t, isOpen); fmt.Sprint(got.rows) != "[[2]]" {
			t.Errorf("the next transaction reads %v", got.rows)
		}
		r.rollback().well(t, isNone)
	})
}

// A writer waits for a transaction until its deadline, and its error contains the holder. A transaction that is idle
// while others wait is ended. Without waiters it may be idle.
func TestTransactionTurns(t *testing.T) {
	t.Parallel()
	const idle = 300 * time.Millisecond
	configure := func(_ int, config *db.Config) { config.TransactionIdle = idle }
	withCluster(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *cluster) {
		other := c.open(c.leader())
		mustRun(t, other, "create table t(a)")
		r := c.raw(0)
		r.begin(&sqlpb.Begin{}).well(t, isOpen)
		r.in("insert into t values(1)").well(t, isOpen)
		waiting := c.raw(0)
		waiting.begin(&sqlpb.Begin{TimeoutMs: 100, Immediate: true}).fails(t, sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, isNone, "tester at 127.0.0.1")
		waiting.execute(&sqlpb.Execute{Seq: 1, TimeoutMs: 100}, "insert into t values('waited')")
		waiting.answer().fails(t, sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, isNone, "begun")
		time.Sleep(2 * idle) // without other writers
		r.in("insert into t values(2)").well(t, isOpen)
		mustRun(t, other, "insert into t values('next')") // ends it
		r.in("insert into t values(3)").fails(t, sqlpb.Class_CLASS_BUSY, again, isFailed, "was idle")
		r.commit(1).fails(t, sqlpb.Class_CLASS_BUSY, again, isNone, "was idle")
		expect(t, other, driver.Request{SQL: "select group_concat(a) from t"}, "[[next]]")
	})
}

// A client that has lost the answer to a commit can repeat the commit with the same number on any node. It gets the
// result, or an error that guarantees that the transaction will never be committed.
func TestCommitAskedAgain(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		r := c.raw(leader)
		session := r.session
		r.begin(&sqlpb.Begin{}).well(t, isOpen)
		r.in("insert into t values(1)").well(t, isOpen)
		r.commit(5).well(t, isNone)
		for i := range 2 * len(c.nodes) {
			asks := greetedAs(t, c.nodes[i%3], credential(t, c.dir(0), identity.RoleAdmin), &sqlpb.Hello{Version: 1, Session: session})
			if i < len(c.nodes) {
				asks.commit(5).well(t, isNone)
				continue
			}
			asks.commit(uint64(6+i)).fails(t, sqlpb.Class_CLASS_NO_QUORUM, again, isNone, "not committed")
			asks.commit(uint64(6+i)).fails(t, sqlpb.Class_CLASS_NO_QUORUM, again, isNone, "not committed")
		}
		expect(t, c.open(leader), driver.Request{SQL: "select count(*) from t"}, "[[1]]")
	})
}

// A transaction ends without effect when its leader fails. Its client gets an error that requests a repetition of the
// whole transaction.
func TestTransactionLosesItsLeader(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(c.leader()), "create table t(a)")
		leader := c.leader()
		follower := (leader + 1) % 3
		r := c.raw(follower)
		r.begin(&sqlpb.Begin{}).well(t, isOpen)
		r.in("insert into t values(1)").well(t, isOpen)
		c.nodes[leader].kill()
		c.Until("the transaction to end", func() error {
			a := r.in("select count(*) from t")
			if a.err == nil {
				return errors.New("the transaction is still open")
			}
			if a.err.Retry != again || a.err.Transaction != isFailed {
				t.Fatalf("the transaction ended with %v", a.err)
			}
			return nil
		})
		r.commit(1).fails(t, sqlpb.Class_CLASS_NO_QUORUM, again, isNone, "not committed")
		c.Until("the next transaction", func() error {
			if a := r.begin(&sqlpb.Begin{}); a.err != nil {
				return errors.New(a.err.Message)
			}
			return nil
		})
		r.in("insert into t values(2)").well(t, isOpen)
		r.commit(2).well(t, isNone)
		expect(t, c.open(follower), driver.Request{SQL: "select group_concat(a) from t"}, "[[2]]")
	})
}

// A requested transfer of the leadership waits for the end of an open transaction. Other writes continue on the next
// leader.
func TestTransferWaitsForTransaction(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		r := c.raw(leader)
		r.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
		moved, written := make(chan error, 1), make(chan error, 1)
		asker, writer := c.open((leader+1)%3), c.open((leader+2)%3)
		go func() {
			_, err := control(t, asker, "transfer")
			moved <- err
		}()
		c.Until("the transfer to wait", func() error {
			list, err := control(t, c.open(leader), "sessions")
			if err != nil {
				return err
			}
			if len(list) < 4 {
				return fmt.Errorf("%d sessions", len(list))
			}
			return nil
		})
		go func() {
			_, err := run(t, writer, driver.Request{SQL: "insert into t values(2)"})
			written <- err
		}()
		for i := range 20 {
			r.in(fmt.Sprintf("insert into t values(%d)", 100+i)).well(t, isOpen)
		}
		r.commit(1).well(t, isNone)
		if err := errors.Join(<-moved, <-written); err != nil {
			t.Error(err)
		}
		if c.nodes[leader].Status().Raft.Role == raft.Leader {
			t.Error("the old leader is still the leader")
		}
		expect(t, c.open(leader), driver.Request{SQL: "select count(*) from t", Level: driver.LevelLinearizable}, "[[21]]")
	})
}

// When a client opens its session again on any node, its previous transaction is rolled back and does not block the
// client.
func TestSessionIsSuperseded(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		r := c.raw(leader)
		r.begin(&sqlpb.Begin{}).well(t, isOpen)
		r.in("insert into t values(1)").well(t, isOpen)
		for i := range c.nodes {
			next := greetedAs(t, c.nodes[(leader+i)%3], credential(t, c.dir(0), identity.RoleAdmin), &sqlpb.Hello{Version: 1, Session: r.session})
			next.begin(&sqlpb.Begin{TimeoutMs: 4000}).well(t, isOpen)
			next.in("insert into t values(2)").well(t, isOpen)
			if i == 0 {
				if _, err := r.receive(); err == nil {
					t.Error("the old stream is still open")
				}
			}
		}
		expect(t, c.open(leader), driver.Request{SQL: "select count(*) from t", Level: driver.LevelLocal}, "[[0]]")
	})
}

// A transaction that is sent as one request takes effect completely or not at all, also if it consists of one statement.
func TestTransactionOfOneStatement(t *testing.T) {
	dir := t.TempDir()
	conn := open(t, openWith(t, db.Config{Data: dir}), dir)
	mustRun(t, conn, "create table t(a unique)")
	const some = "insert or fail into t values(1), (1)"
	for _, test := range []struct {
		request driver.Request
		want    string
	}{
		{driver.Request{SQL: "begin; " + some + "; commit"}, "UNIQUE"},
		{driver.Request{SQL: "savepoint s; " + some + "; release s"}, "UNIQUE"},
		{driver.Request{Statements: []driver.Statement{{SQL: some}}, Atomic: true}, "UNIQUE"},
		{driver.Request{SQL: "begin; vacuum; commit"}, "cannot VACUUM from within a transaction"},
	} {
		expectError(t, conn, test.request, test.want)
		expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[0]]")
	}
}
