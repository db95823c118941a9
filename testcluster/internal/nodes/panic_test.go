package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// panicking returns a node whose writer panics in file operations while it is armed, and an open session.
func panicking(t *testing.T) (n *db.Node, dir string, armed *atomic.Bool, logged *lines) {
	t.Helper()
	dir, armed, logged = t.TempDir(), new(atomic.Bool), new(lines)
	n = openWith(t, db.Machine{SQLFault: func(op sqlite.FaultOp, _ string, _ int64, _ int) int {
		if op == sqlite.FaultWrite && armed.Load() {
			panic("a test")
		}
		return 0
	}}.Apply(db.Config{Data: dir, Memory: db.MinMemory, Logger: logged.logger()}))
	return n, dir, armed, logged
}

// A panic in a session ends the session and its transaction. The node logs the stack and serves others.
func TestSessionPanics(t *testing.T) {
	n, dir, armed, logged := panicking(t)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	if err := conn.BeginTransaction(t.Context(), driver.TxOptions{}); err != nil {
		t.Fatal(err)
	}
	armed.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := conn.Execute(ctx, driver.Request{SQL: "insert into t values(zeroblob(20000000))"}) // more than the cache
	armed.Store(false)
	if err == nil || ctx.Err() != nil {
		t.Errorf("the statement ends with %v", err)
	}
	other := open(t, n, dir)
	mustRun(t, other, "insert into t values(1)")
	if logged.count("a session panicked") != 1 || logged.count("session.(*frameLoop).run") == 0 {
		t.Errorf("the log has no stack of the panic")
	}
}

// If not even the failure of an entry can be stored, the node waits and names the entry. The verdict outlasts a
// restart.
func TestEveryCommitPanics(t *testing.T) {
	n, dir, armed, _ := panicking(t)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	armed.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	want, ended := fmt.Sprint("waits at entry ", conn.Index()+1), make(chan error, 1)
	go func() {
		_, err := conn.Execute(ctx, driver.Request{SQL: "insert into t values(1)"})
		ended <- err
	}()
	eventually(t, "the wait", func() error {
		if why := fmt.Sprint(n.Status().Unfit); !strings.Contains(why, want) || !strings.Contains(why, "a test") {
			return errors.New(why)
		}
		return n.Err()
	})
	cancel()
	if err := <-ended; err == nil {
		t.Error("the write succeeds")
	}
	armed.Store(false)
	closeNode(t, n)
	expect(t, open(t, openNode(t, dir), dir), driver.Request{SQL: "insert into t values(2); select * from t"}, "[[2]]")
}
