package db_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/memory"
	"github.com/rsqld/rsqld/db/sqlite"
)

// panicking returns a node whose writer panics in file operations while it is armed, and an open session.
func panicking(t *testing.T) (n *db.Node, dir string, armed *atomic.Bool, logged *lines) {
	t.Helper()
	dir, armed, logged = t.TempDir(), new(atomic.Bool), new(lines)
	n = openWith(t, db.Config{Data: dir, Memory: memory.Least, Logger: logged.logger(),
		SQLFault: func(op sqlite.FaultOp, _ string, _ int64, _ int) int {
			if op == sqlite.FaultWrite && armed.Load() {
				panic("a test")
			}
			return 0
		}})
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

// A panic while an entry is applied stops the node, with an error that names the entry.
func TestApplyPanicStopsNode(t *testing.T) {
	n, dir, armed, _ := panicking(t)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	armed.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := conn.Execute(ctx, driver.Request{SQL: "insert into t values(1)"}); err == nil {
		t.Error("the write succeeds")
	}
	select {
	case <-n.Done():
	case <-time.After(time.Minute): // the bound of a test
		t.Fatal("the node continues")
	}
	if panicked := (*engine.PanicError)(nil); !errors.As(n.Err(), &panicked) || panicked.Entry.Index == 0 {
		t.Errorf("the node stopped with %v", n.Err())
	}
}
