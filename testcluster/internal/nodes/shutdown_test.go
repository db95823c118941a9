package nodes_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A closing node completes the requests and the transactions that have begun. It refuses all others, and clients send
// them to other nodes.
func TestCloseCompletesRequests(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a)")
	transaction, script, idle := greeted(t, n, dir), greeted(t, n, dir), greeted(t, n, dir)
	transaction.begin(&sqlpb.Begin{}).well(t, isOpen)
	transaction.in("insert into t values(1)").well(t, isOpen)
	script.execute(&sqlpb.Execute{}, "insert into t values(3); insert into t values(4)") // waits for the transaction
	awaitRunning(script)
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		closeNode(t, n)
	}()
	eventually(t, "waiting for the node to refuse sessions", func() error {
		r := dialRaw(t, n, credential(t, dir, identity.RoleAdmin))
		r.hello(&sqlpb.Hello{Version: 1})
		if r.next().GetError().GetClass() != sqlpb.Class_CLASS_SHUTTING_DOWN {
			return errors.New("it accepts them")
		}
		return nil
	})
	transaction.in("insert into t values(2)").well(t, isOpen)
	idle.execute(&sqlpb.Execute{Seq: 1}, "insert into t values(5)")
	idle.answer().fails(t, sqlpb.Class_CLASS_SHUTTING_DOWN, sqlpb.Retry_RETRY_SAME, 0, "connect to another")
	transaction.commit(1).well(t, isNone)
	if a := script.answer(); a.err != nil {
		t.Errorf("the request that waited: %v", a.err)
	}
	<-closed
	if got := mustRun(t, open(t, openNode(t, dir), dir), "select group_concat(a) from t"); fmt.Sprint(got) != "[[1,2,3,4]]" {
		t.Errorf("the table contains %v", got)
	}
}

// Close ends a running request with the class SHUTTING_DOWN, and sends an idle session an error that permits it to
// repeat later requests on another node.
func TestCloseWhileSessionsRun(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	busy, idle := greeted(t, n, dir), greeted(t, n, dir)
	busy.execute(&sqlpb.Execute{}, endless)
	awaitRunning(busy)
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		closeNode(t, n)
	}()
	if a := busy.answer(); a.err.GetClass() != sqlpb.Class_CLASS_SHUTTING_DOWN || a.err.Id != busy.id {
		t.Errorf("the running request ends with %v", a.err)
	}
	if f := idle.next().GetError(); f.GetId() != 0 || f.GetClass() != sqlpb.Class_CLASS_SHUTTING_DOWN || f.Retry != sqlpb.Retry_RETRY_SAME {
		t.Errorf("the idle session receives %v", f)
	}
	<-closed
}
