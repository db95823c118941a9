package nodes_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The statements of a request are executed one after another, and each write is an entry. An atomic request is a single
// entry, which is executed completely or not at all.
func TestScripts(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x integer primary key); ; insert into t values(?), (?) -- two\n; select x from t where x > ?;")
	if a := r.answer(); a.err == nil || !strings.Contains(a.err.Message, "argument") {
		t.Fatalf("without arguments: %v", a.err) // after the first statement, which was executed
	}
	x := &sqlpb.Execute{Seq: 5, Statements: []*sqlpb.Statement{
		{Sql: "insert into t values(?), (?); ; select x from t where x >= ? -- rest", Args: wire.AppendRow(nil, []any{int64(1), int64(2), int64(2)})},
		{Sql: " -- nothing"},
		{Sql: "update t set x = x + 10 where x = $old", Names: []string{"old"}, Args: wire.AppendInteger(nil, 1)},
	}}
	r.execute(x)
	a := r.answer()
	if a.err != nil || fmt.Sprint(a.rows) != "[[2]]" || len(a.dones) != 3 {
		t.Fatalf("the script answers %v, %v, %v", a.rows, a.dones, a.err)
	}
	insert, read, update := a.dones[0], a.dones[1], a.dones[2]
	if !insert.Wrote || insert.RowsAffected != 2 || insert.LastInsertId != 2 || read.Wrote || !update.Wrote ||
		update.Index != insert.Index+1 || read.Index < insert.Index || !insert.More || !read.More || update.More {
		t.Errorf("the statements end with %v", a.dones)
	}
	r.execute(&sqlpb.Execute{Seq: 10, Atomic: true}, "insert into t values(100)", "insert into t values(101); insert into t values(2)")
	if a := r.answer(); a.err.GetExtendedCode() != 1555 || a.err.Statement != 1 || !strings.Contains(a.err.Sql, "values(2)") || strings.Contains(a.err.Sql, "101") || len(a.dones) != 0 {
		t.Errorf("an atomic request whose last statement fails ends with %v, %v", a.err, a.dones)
	}
	r.execute(&sqlpb.Execute{Seq: 20}, "insert into t values(200)", "insert into t values(201); insert into t values(2); insert into t values(202)")
	if a := r.answer(); a.err.GetExtendedCode() != 1555 || a.err.Statement != 1 || len(a.dones) != 2 || !a.dones[1].More {
		t.Errorf("a request whose third statement fails ends with %v, %v", a.err, a.dones)
	}
	r.execute(&sqlpb.Execute{Seq: 30, Atomic: true}, "insert into t values(300); insert into t values(301)", "select count(*) from t")
	if a := r.answer(); a.err != nil || fmt.Sprint(a.rows) != "[[6]]" || len(a.dones) != 3 || a.dones[0].Index != a.dones[2].Index {
		t.Errorf("an atomic request answers %v, %v, %v", a.rows, a.dones, a.err)
	}
	r.execute(&sqlpb.Execute{Seq: 40}, "", " ; -- nothing at all", "/* c */")
	if a := r.answer(); a.err != nil || len(a.dones) != 1 || len(a.rows) != 0 || a.dones[0].Wrote {
		t.Errorf("a request of comments answers %v, %v", a.dones, a.err)
	}
	r.execute(&sqlpb.Execute{}, "select group_concat(x) from (select x from t order by x)")
	if a := r.answer(); fmt.Sprint(a.rows) != "[[2 11 200 201 300 301]]" && fmt.Sprint(a.rows) != "[[2,11,200,201,300,301]]" {
		t.Errorf("the table holds %v", a.rows)
	}
}

// The node that receives malformed arguments refuses them: they reach no log entry, and the session remains usable.
func TestMalformedArguments(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x, y)")
	before := r.answer().dones[0].Index
	seq := uint64(1)
	refused := func(in string, x *sqlpb.Execute) {
		t.Helper()
		const says = "malformed arguments: malformed rows: value 1 is of the unknown class 9"
		for _, sql := range []string{"insert into t values(?, ?)", "select ?"} {
			seq++
			x.Seq, x.Statements = seq, []*sqlpb.Statement{{Sql: "select 1"}, {Sql: sql, Args: []byte{9}}}
			r.execute(x)
			if a := r.answer(); a.err.GetClass() != protocolClass || !strings.Contains(a.err.Message, says) ||
				a.err.Statement != 1 || a.err.Sql != sql || len(a.dones) != 0 {
				t.Errorf("%s, %q: %v, want %q", in, sql, a.err, says)
			}
		}
	}
	refused("a request", &sqlpb.Execute{})
	refused("an atomic request", &sqlpb.Execute{Atomic: true})
	r.begin(&sqlpb.Begin{})
	refused("a transaction", &sqlpb.Execute{InTransaction: true})
	r.rollback()
	r.execute(&sqlpb.Execute{Seq: seq + 1, Statements: []*sqlpb.Statement{{Sql: "insert into t values(?, ?)", Args: wire.AppendRow(nil, []any{nil, int64(1)})}}})
	if a := r.answer(); a.err != nil || a.dones[0].Index != before+1 {
		t.Errorf("the next write ends with %v and %v, and the table is from index %d", a.dones, a.err, before)
	}
}

// An atomic request is compiled before it is proposed: one with an error takes no entry of the log. What follows a
// change of the schema may need it.
func TestAtomicIsCompiledFirst(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	before := r.answer().dones[0].Index
	r.execute(&sqlpb.Execute{Seq: 2, Atomic: true}, "insert into t values(1)", "insert into t values(2); insert into missing values(3)")
	if a := r.answer(); a.err == nil || !strings.Contains(a.err.Message, "no such table: missing") || a.err.Statement != 1 {
		t.Errorf("a request with an unknown table ends with %v", a.err)
	}
	r.execute(&sqlpb.Execute{Seq: 3, Atomic: true}, "insert into t values(1)", "create table later(y); insert into later values(2)")
	if a := r.answer(); a.err != nil || a.dones[0].Index != before+1 {
		t.Errorf("the next request ends with %v and %v; the first is at index %d", a.dones, a.err, before)
	}
}

// An error contains the index of the statement in the request, its text, and the position in that text.
func TestErrorPlaces(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	r.answer()
	for i, test := range []struct {
		atomic    bool
		sql       []string
		statement uint32
		at        string // the text at the offset of the error
	}{
		{false, []string{"selec 1"}, 0, "selec"},
		{false, []string{"select 1", "select x, nope from t"}, 1, "nope"},
		{false, []string{"select 1; select 2; select nope from t; select 3"}, 0, "nope"},
		{false, []string{"select 1", "insert into t values(1); insert into t values(nope)"}, 1, "nope"},
		{true, []string{"insert into t values(1)", "insert into t values(2); select nope from t"}, 1, "nope"},
		{true, []string{"select 1; select nope from t"}, 0, "nope"},
	} {
		r.execute(&sqlpb.Execute{Seq: uint64(10 * (i + 1)), Atomic: test.atomic}, test.sql...)
		e := r.answer().err
		if e == nil || e.Statement != test.statement || e.Offset < 0 || int(e.Offset) > len(e.Sql) || !strings.HasPrefix(e.Sql[e.Offset:], test.at) {
			t.Errorf("%q (atomic %t) fails with %v; want statement %d, offset at %q", test.sql, test.atomic, e, test.statement, test.at)
		}
	}
}

// The error of a request that fails after executed statements contains what was executed, and forbids a repetition.
func TestPartlyExecuted(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	r.answer()
	const streaming = "with recursive n(i) as (select 1 union all select i + 1 from n) select i from n"
	id := r.execute(&sqlpb.Execute{Seq: 2}, "insert into t values(1); insert into t values(2) returning x", streaming)
	var e *sqlpb.Error
	var dones, writtenRows uint32
	for cancelled := false; e == nil; {
		switch frame := r.next(); {
		case frame.GetDone() != nil:
			dones++
		case dones < 2:
			writtenRows += frame.GetRows().GetCount()
			e = frame.GetError()
		case !cancelled && frame.GetRows() != nil:
			r.cancel(id)
			cancelled = true
		default:
			e = frame.GetError()
		}
	}
	want := "interrupted: cancelled by the client " +
		"(each of the 2 statements before it was executed; it and the following ones were not)"
	if e.Message != want || e.Retry != sqlpb.Retry_RETRY_NEVER || e.Statement != 1 || dones != 2 || writtenRows != 1 {
		t.Errorf("it ends with %v after %d statements with %d rows", e, dones, writtenRows)
	}
}

// tooFresh slows the leader down, and returns a request whose reads permit less staleness than a round trip takes.
func (c *cluster) tooFresh(seq uint64) *sqlpb.Execute {
	c.Network.Slow(whole.Apart(c.Leader().Number()), 5*time.Millisecond)
	return &sqlpb.Execute{Seq: seq, Level: sqlpb.Level_LEVEL_LOCAL, MaxStalenessMs: 1}
}

// A stale read may be repeated, unless a write before it in its request was executed.
func TestStaleAfterWrite(t *testing.T) {
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		r := c.raw(c.leader())
		r.execute(c.tooFresh(1), "insert into t values(3); select 1")
		e := r.answer().err
		if e.GetClass() != sqlpb.Class_CLASS_STALE || e.Retry != sqlpb.Retry_RETRY_NEVER ||
			!strings.Contains(e.Message, "the statement before it was executed") {
			t.Errorf("a stale read after a write ends with %v", e)
		}
		r.execute(c.tooFresh(0), "select 1")
		if e = r.answer().err; e.GetRetry() != sqlpb.Retry_RETRY_SAME {
			t.Errorf("a stale read alone ends with %v", e)
		}
	})
}

// The client receives an error even if SQLite's message contains bytes that are not valid UTF-8.
func TestErrorOfBytes(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1, Atomic: true}, `create table t(x);
		create trigger g before insert on t begin select raise(abort, new.x); end`)
	if a := r.answer(); a.err != nil {
		t.Fatal(a.err)
	}
	r.execute(&sqlpb.Execute{Seq: 2}, "insert into t values(cast(x'41ff42' as text))")
	if a := r.answer(); a.err.GetMessage() != "AB" {
		t.Errorf("the error is %v", a.err)
	}
}

// The rows that a write returns are sent in frames of the usual size. Rows beyond 1 MiB are not kept, and the error
// tells the client that the write was applied.
func TestReturning(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x integer primary key, y)")
	r.answer()
	const insert = "insert into t(y) select ? from (with recursive c(x) as (select 1 union all select x + 1 from c) select x from c limit ?) returning x, y"
	text := strings.Repeat("y", 1000)
	many := func(rows int64) []byte { return wire.AppendRow(nil, []any{text, rows}) }
	r.execute(&sqlpb.Execute{Seq: 2, Statements: []*sqlpb.Statement{{Sql: insert, Args: many(1000)}}})
	a := r.answer()
	if a.err != nil || len(a.rows) != 1000 || fmt.Sprint(a.rows[999]) != fmt.Sprintf("[1000 %s]", text) {
		t.Fatalf("it returns %d rows, %v", len(a.rows), a.err)
	}
	for _, size := range a.frames {
		if size > 66<<10 {
			t.Errorf("a frame has %d bytes of rows", size)
		}
	}
	if len(a.frames) < 15 {
		t.Errorf("%d frames", len(a.frames))
	}
	r.execute(&sqlpb.Execute{Seq: 3, Statements: []*sqlpb.Statement{{Sql: insert, Args: many(1100)}}})
	if a = r.answer(); a.err != nil || len(a.rows) != 1100 {
		t.Errorf("more rows than are stored: %d rows, %v", len(a.rows), a.err)
	}
	r.execute(&sqlpb.Execute{Seq: 3, Statements: []*sqlpb.Statement{{Sql: insert, Args: many(1100)}}})
	a = r.answer()
	if !a.err.GetApplied() || a.err.Retry != sqlpb.Retry_RETRY_NEVER || len(a.rows) != 0 || !strings.HasPrefix(a.err.Message, "the write was executed") {
		t.Errorf("their repetition ends with %v", a.err)
	}
	r.execute(&sqlpb.Execute{}, "select count(*) from t")
	if a := r.answer(); fmt.Sprint(a.rows) != "[[2100]]" {
		t.Errorf("the table holds %v rows", a.rows)
	}
}

// A large result is streamed: while a client reads a million rows, the node holds only the flow control window in
// memory.
func TestLargeResult(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	var before, now runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	const rows, peak = 1_000_000, 48 << 20
	text := strings.Repeat("x", 100)
	r.execute(&sqlpb.Execute{}, "with recursive c(x) as (select 1 union all select x + 1 from c limit 1000) select '"+text+"' from c a, c b")
	count, bytes := 0, 0
	for {
		frame := r.next()
		if frame.GetDone() != nil {
			break
		}
		if e := frame.GetError(); e != nil {
			t.Fatal(e)
		}
		count += int(frame.GetRows().GetCount())
		if bytes += len(frame.GetRows().GetPacked()); bytes%(16<<20) < 64<<10 {
			runtime.GC()
			if runtime.ReadMemStats(&now); now.HeapAlloc > before.HeapAlloc+peak {
				t.Fatalf("after %d bytes the heap has grown by %d", bytes, now.HeapAlloc-before.HeapAlloc)
			}
		}
	}
	if count != rows || bytes < rows*len(text) {
		t.Errorf("%d rows, %d bytes", count, bytes)
	}
}

// The required role depends on the statement itself, not on the kind of request.
func TestRoles(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	mustRun(t, admin, "create table t(x)")
	reader := openRole(t, n, dir, identity.RoleRead)
	writer := openRole(t, n, dir, identity.RoleWrite)
	testRoles(t, reader, writer)
	for _, verb := range []string{"admit", "announce"} {
		refuses(t, admin, "is not a command", verb, "x", "y")
	}
	if _, err := control(t, openAs(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem")}), "token"); err != nil {
		t.Errorf("the administrator cannot create a token: %v", err)
	}
}

// testRoles checks the rights of the roles read and write in a cluster with the table t(x).
func testRoles(t *testing.T, reader, writer *driver.Conn) {
	t.Helper()
	for _, sql := range []string{
		"insert into t values(1)", "create table u(x)", "drop table if exists absent", "select 1; insert into t values(1)",
		"with a as (select 1) insert into t select * from a returning x", "pragma user_version = 3", "analyze",
	} {
		for _, request := range []driver.Request{{SQL: sql}, {SQL: sql, Atomic: true}, {SQL: sql, Level: driver.LevelLocal}, {SQL: sql, Level: driver.LevelStrong}} {
			if _, err := run(t, reader, request); !isDenied(err) {
				t.Errorf("a reader may run %+v: %v", request, err)
			}
		}
		if _, err := run(t, writer, driver.Request{SQL: sql, ReadOnly: true}); !isDenied(err) {
			t.Errorf("a read-only request may run %q: %v", sql, err)
		}
	}
	for _, level := range []driver.Level{driver.LevelLocal, driver.LevelSession, driver.LevelLinearizable, driver.LevelStrong} {
		if _, err := run(t, reader, driver.Request{SQL: "select count(*) from t; explain insert into t values(1)", Level: level}); err != nil {
			t.Errorf("a reader may not read at level %s: %v", level, err)
		}
		expectError(t, reader, driver.Request{SQL: "select nope from t", Level: level}, "no such column")
	}
	if _, err := control(t, writer, "token"); !isDenied(err) {
		t.Errorf("a writer may create a token: %v", err)
	}
	for _, verb := range []string{"nodes", "status", "health", "leader"} {
		if _, err := control(t, reader, verb); err != nil {
			t.Errorf("a reader may not ask for %s: %v", verb, err)
		}
	}
	if _, err := run(t, writer, driver.Request{SQL: "insert into t values(1)"}); err != nil {
		t.Errorf("a writer may not write: %v", err)
	}
}

// The reads of an atomic request see the same state of the database, even if others write in the meantime. The reads of
// other requests see the current state.
func TestAtomicReads(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	reader, writer := open(t, n, dir), open(t, n, dir)
	mustRun(t, writer, "create table t(a)")
	// The result between the two counts exceeds the flow control window: the second count waits until the client has
	// read it.
	const text = `select count(*) from t; with recursive n(i) as (select 1 union all select i + 1 from n where i < 60) select zeroblob(1000000) from n;
		select count(*) from t`
	for _, test := range []struct {
		atomic bool
		want   []int64
	}{{true, []int64{0, 0}}, {false, []int64{1, 2}}} {
		results, err := reader.Execute(t.Context(), driver.Request{SQL: text, Atomic: test.atomic})
		if err != nil {
			t.Fatal(err)
		}
		var counts []int64
		for written := false; results.NextResult(); {
			for results.Next() {
				if count, is := results.Row()[0].(int64); is {
					counts = append(counts, count)
				} else if !written {
					mustRun(t, writer, "insert into t values(1)")
					written = true
				}
			}
		}
		if err := errors.Join(results.Err(), results.Close()); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(counts, test.want) {
			t.Errorf("atomic: %t: the first and the last statement count %v rows, want %v", test.atomic, counts, test.want)
		}
	}
}
