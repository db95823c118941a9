package nodes_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// told formats an answer without the IDs, which differ between attempts of a request.
func (a answer) told() string {
	text := fmt.Sprint(a.rows)
	for _, done := range a.dones {
		done = proto.CloneOf(done)
		done.Id = 0
		text += " " + prototext.MarshalOptions{}.Format(done)
	}
	if a.err != nil {
		text += " " + a.err.Message
	}
	return text
}

// A request that is repeated with the same session and number returns the same answer and is not executed again. This
// holds for all kinds of requests, including those that can no longer be prepared.
func TestSentAgain(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	sentAgain(t, n, dir)
}

// sentAgain sends several requests repeatedly to a node, which may be the leader or a follower.
func sentAgain(t *testing.T, n node, dir string) {
	c := credential(t, dir, identity.RoleAdmin)
	conn := open(t, n, dir)
	requests := []*sqlpb.Execute{
		{Statements: texts("create table a(x unique)")},
		{Statements: texts("create table a(x)")}, // fails at the first attempt too
		{Statements: texts("insert into a values(1) returning x, random()")},
		{Statements: texts("insert into a values(1)")},
		{Statements: texts("insert into nowhere values(1)")},
		{Statements: texts("create table h(x unique)")},
		{Statements: texts("insert into h with recursive n(i) as (select 1 union all select i + 1 from n where i < 21000) select i from n")},  // heavy
		{Statements: texts("insert into h with recursive n(i) as (select -21000 union all select i + 1 from n where i < 1) select i from n")}, // fails when it is tried
		{Statements: texts("drop table h")},
		{Statements: texts("create table b(x); insert into b select x from a; drop table a"), Atomic: true},
		{Statements: texts("create table c(x)", "insert into c values(1), (2)", "alter table c rename to d"), Atomic: true},
		{Statements: texts("create table e(x); insert into nowhere values(1)"), Atomic: true},
		{Statements: texts("alter table b add column y")},
		{Statements: texts("alter table b drop column y")},
		{Statements: texts("create index i on b(x)")},
		{Statements: texts("drop index i;")},
		{Statements: texts("create trigger r after insert on b begin delete from b; end")},
		{Statements: texts("drop trigger r")},
		{Statements: texts("drop table if exists b")},
		{Statements: texts("drop table d")},
	}
	session := greeted(t, n, dir).session
	for i, request := range requests {
		var first string
		for attempt := range 3 {
			r := greetedAs(t, n, c, &sqlpb.Hello{Version: 1, Session: session})
			x := proto.CloneOf(request)
			x.Seq, x.Repeated = uint64(i+1), attempt == 2
			r.execute(x)
			got := r.answer().told()
			if attempt == 0 {
				first = got
			} else if got != first {
				t.Errorf("%v, attempt %d:\n%s\nwant\n%s", request.Statements, attempt+1, got, first)
			}
		}
	}
	expect(t, conn, driver.Request{SQL: "select count(*) from sqlite_schema where name not like '%rsqld%' and name <> 't'"}, "[[0]]")

	r := greetedAs(t, n, c, &sqlpb.Hello{Version: 1, Session: session})
	for _, seq := range []uint64{uint64(len(requests)), 1} {
		r.execute(&sqlpb.Execute{Seq: seq}, "create table other(x)")
		if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_SESSION {
			t.Errorf("another request under number %d: %v", seq, a.told())
		}
	}
	r.execute(&sqlpb.Execute{Seq: uint64(len(requests)) + 5}, "create table other(x)")
	if a := r.answer(); a.err != nil {
		t.Errorf("a request under a new number: %v", a.err)
	}
	mustRun(t, conn, "drop table other")
}

func texts(list ...string) (statements []*sqlpb.Statement) {
	for _, text := range list {
		statements = append(statements, &sqlpb.Statement{Sql: text})
	}
	return statements
}

// If a repeated request cannot be prepared, its earlier attempts are not executed either when they arrive later.
func TestRefusedForGood(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	r := greeted(t, n, dir)
	r.execute(&sqlpb.Execute{Seq: 1, Repeated: true}, "insert into later values(1)")
	if a := r.answer(); a.err.GetIndex() == 0 {
		t.Fatalf("the error has no index: %v", a.told())
	}
	conn := open(t, n, dir)
	mustRun(t, conn, "create table later(x)")
	r.execute(&sqlpb.Execute{Seq: 1}, "insert into later values(1)")
	if a := r.answer(); a.err == nil {
		t.Errorf("the first attempt arrives late and is executed: %v", a.told())
	}
	expect(t, conn, driver.Request{SQL: "select count(*) from later"}, "[[0]]")
}

// Programs that were suspended for longer than the cluster keeps their sessions can continue immediately with writes
// and transactions, and each write is executed once.
func TestSuspendedSessions(t *testing.T) {
	dir := t.TempDir()
	var ahead atomic.Int64
	n := openWith(t, db.Machine{Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}.Apply(db.Config{Data: dir}))
	writer, transactor := open(t, n, dir), open(t, n, dir)
	mustRun(t, writer, "create table t(a)")
	mustRun(t, transactor, "insert into t values(0)")
	last := n.Status().Raft.Last.Index
	const rounds = 3
	for i := range rounds {
		// The rows of expired sessions are removed periodically, at the latest after this number of entries.
		other := open(t, n, dir)
		for range 1024 {
			ahead.Add(int64(time.Minute))
			mustRun(t, other, "update t set a = a where 0")
		}
		mustRun(t, writer, "insert into t values(?)", 2*i+1)
		if err := transactor.BeginTransaction(t.Context(), driver.TxOptions{}); err != nil {
			t.Fatalf("BEGIN after a suspend: %v", err)
		}
		mustRun(t, transactor, "insert into t values(?)", 2*i+2)
		if err := transactor.Commit(context.Background()); err != nil {
			t.Fatalf("COMMIT after a suspend: %v", err)
		}
	}
	expect(t, writer, driver.Request{SQL: "select group_concat(a, ' ') from (select a from t order by a)"}, "[[0 1 2 3 4 5 6]]")
	if grown := n.Status().Raft.Last.Index - last; grown > rounds*(1024+10) {
		t.Errorf("the log grew by %d entries", grown)
	}
}
