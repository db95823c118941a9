package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// sessionID returns the ID of a session that was created at the given age of the cluster.
func sessionID(made int64, n byte) []byte {
	id := binary.BigEndian.AppendUint64(nil, uint64(made))
	return append(id, 0, 0, 0, 0, 0, 0, 0, n)
}

// numbered adds a write of a session with its number.
func (l *log) numbered(session []byte, seq uint64, texts ...string) raft.Entry {
	l.t.Helper()
	s := new(commandpb.Script)
	for _, text := range texts {
		s.Statements = append(s.Statements, &sqlpb.Statement{Sql: text})
	}
	return l.command(&commandpb.Command{Session: session, Seq: seq, Digest: digestOf(texts...), Body: &commandpb.Command_Script{Script: s}})
}

func digestOf(texts ...string) uint64 {
	digest := fnv.New64a()
	for _, text := range texts {
		digest.Write([]byte(text))
	}
	return digest.Sum64()
}

// one applies the new entries and returns the last result.
func (l *log) one(e *Engine) *model.Result {
	l.t.Helper()
	results := l.apply(e)
	return results[len(results)-1]
}

// same checks that the result of a repeated write is that of the first execution.
func same(t *testing.T, again, first *model.Result) {
	t.Helper()
	if !again.Repeated || again.Index != first.Index || again.Code != first.Code || again.Extended != first.Extended ||
		again.Statement != first.Statement || again.SQL != first.SQL || len(again.Statements) != len(first.Statements) ||
		fmt.Sprint(again.Err) != fmt.Sprint(first.Err) {
		t.Errorf("repeated:\n%+v\nwant\n%+v", again, first)
	}
	for i := range again.Statements {
		if !reflect.DeepEqual(again.Statements[i], first.Statements[i]) {
			t.Errorf("statement %d repeated:\n%+v\nwant\n%+v", i, again.Statements[i], first.Statements[i])
		}
	}
}

// A session's write that is applied a second time is not executed again, and returns the first result: its counts, rows
// or error. This also holds after a restart, after installing a snapshot, and if the write ended the transaction of its
// batch.
func TestWriteHappensOnce(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{"sql.max_steps": "100000"})
	l.must(e, "create table t(id integer primary key, a unique); create trigger kill before insert on t when new.a = 'kill' begin select raise(rollback, 'killed'); end")
	for i, text := range []string{
		"insert into t(a) values(random()) returning id, a, current_timestamp",
		"insert into t(a) values('x'), ('y')",
		"insert into t(a) values('x')",
		"insert into t(a) values('kill')",
		"delete from t; insert into t(a) select hex(randomblob(8)) from t",
		"insert into t(a) values(1); insert into nowhere values(1)",
		"attach 'x' as y",
		"insert into t(a) values(?)",
		"insert into t(a) with recursive n(i) as (select 1 union all select i + 1 from n) select i from n",
		"insert into t(a) values(zeroblob(1000000)) returning a",
		"select 1",
	} {
		session := sessionID(l.passed.Age, byte(i))
		l.numbered(session, 3, text)
		first := l.one(e)
		rows := rowsOf(t, e, "select count(*), sum(id) from t")
		chain := e.Chain()
		for _, again := range []*Engine{e, openEngine(t, copyFiles(t, e))} {
			before := len(l.entries)
			l.numbered(session, 3, text)
			same(t, l.one(again), first)
			if again != e {
				l.entries = l.entries[:before] // only the copy has applied this entry
			}
			if got := rowsOf(t, again, "select count(*), sum(id) from t"); got != rows {
				t.Errorf("%q executed twice: %s became %s", text, rows, got)
			}
		}
		if chain == e.Chain() {
			t.Error("the chain stands still")
		}
	}
	l.numbered(sessionID(l.passed.Age, 200), 1, "insert into t(a) values('last')")
	first := l.one(e)
	copied := openEngine(t, Config{})
	image := snapshotOf(t, e)
	if err := copied.set.Restore(image.Meta(), image); err != nil {
		t.Fatal(err)
	}
	l.numbered(sessionID(l.passed.Age-1_007_000_000, 200), 1, "insert into t(a) values('last')")
	same(t, l.one(copied), first)
}

// The numbers of a session's writes increase. A write with a lower number than the newest one is refused.
func TestSessionOrder(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	session := sessionID(l.passed.Age, 1)
	for _, seq := range []uint64{1, 2, 7} { // reads may have used the numbers between
		l.numbered(session, seq, fmt.Sprintf("insert into t values(%d)", seq))
		if r := l.one(e); r.Err != nil || r.Repeated {
			t.Fatalf("write %d: %+v", seq, r)
		}
	}
	for _, seq := range []uint64{1, 6} {
		l.numbered(session, seq, "insert into t values('again')")
		if r := l.one(e); !errors.Is(r.Err, system.ErrSessionOrder) {
			t.Errorf("write %d after 7: %v", seq, r.Err)
		}
	}
	l.numbered(session, 7, "insert into t values(7)")
	if r := l.one(e); r.Err != nil || !r.Repeated {
		t.Errorf("write 7 once more: %+v", r)
	}
	l.numbered(session, 7, "insert into t values('another')")
	if r := l.one(e); !errors.Is(r.Err, system.ErrNumberUsed) {
		t.Errorf("another request under number 7: %v", r.Err)
	}
	l.numbered(nil, 0, "insert into t values('unnumbered')")
	l.numbered(nil, 0, "insert into t values('unnumbered')")
	l.apply(e)
	if got := rowsOf(t, e, "select group_concat(a) from t"); got != "1,2,7,unnumbered,unnumbered" {
		t.Errorf("rows %s", got)
	}
}

// The writes of a request that is not atomic are separate entries with the same number. Each is executed once. Only the
// result of the newest one is stored.
func TestWritesOfOneRequest(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	session := sessionID(l.passed.Age, 1)
	write := func(seq, digest uint64, part uint32) *model.Result {
		l.command(&commandpb.Command{Session: session, Seq: seq, Part: part, Digest: digest, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: fmt.Sprintf("insert into t values('%d.%d')", seq, part)}}}}})
		return l.one(e)
	}
	for _, restarted := range []bool{false, true} { // with and without the writer's cached rows
		for part := range uint32(3) {
			if r := write(1, 5, part); r.Err != nil && !restarted {
				t.Fatalf("part %d: %v", part, r.Err)
			}
		}
		for part, want := range []error{system.ErrResultGone, system.ErrResultGone, nil} {
			if r := write(1, 5, uint32(part)); !r.Repeated || !errors.Is(r.Err, want) {
				t.Errorf("part %d once more: %+v", part, r)
			}
		}
		if r := write(1, 6, 3); !errors.Is(r.Err, system.ErrNumberUsed) {
			t.Errorf("a part of another request: %v", r.Err)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		e = openEngine(t, Config{Dir: e.config.Dir})
	}
	if got := rowsOf(t, e, "select group_concat(a) from t"); got != "1.0,1.1,1.2" {
		t.Errorf("rows %s", got)
	}
	for _, test := range []struct {
		seq, digest uint64
		want        error
		known       bool
	}{{1, 5, system.ErrResultGone, true}, {1, 6, system.ErrNumberUsed, true}, {2, 5, nil, false}} {
		r, err := e.Recall([16]byte(session), test.seq, test.digest)
		if err != nil || (r != nil) != test.known || r != nil && !errors.Is(r.Err, test.want) {
			t.Errorf("Recall(%d, %d) = %+v, %v", test.seq, test.digest, r, err)
		}
	}
}

// A session without writes expires. Later writes of it are refused, because it is unknown whether they were executed
// before. No write is executed twice, even near the limits of age.
func TestSessionsExpire(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	l.grow(2 * system.SessionLifetime)
	chance := rand.New(rand.NewPCG(5, 6))
	seconds := 0
	for i := range 300 {
		session := sessionID(max(0, l.passed.Age-chance.Int64N(int64(10*time.Minute))), byte(i))
		insert := fmt.Sprintf("insert into t values(%d)", i)
		l.numbered(session, 1, insert)
		if r := l.one(e); r.Err != nil {
			t.Fatal(r.Err)
		}
		// Repeat the write at ages near the limit.
		age := time.Duration(chance.Int64N(int64(system.SessionLifetime * 3 / 2)))
		l.grow(age)
		for len(l.entries)%system.SweepInterval != system.SweepInterval-1 && i%100 == 99 { // the rows are deleted
			l.script("select 1")
		}
		l.script("select 1")
		l.numbered(session, 1, insert)
		r := l.one(e)
		if repeated := r.Err == nil && r.Repeated; !repeated && !errors.Is(r.Err, system.ErrSessionExpired) {
			t.Fatalf("after %v: %+v", age, r)
		} else if !repeated && age < system.SessionLifetime-10*time.Second {
			t.Errorf("after %v its result is gone", age)
		} else if repeated {
			// The row exists, so that the session is valid regardless of its age.
			l.numbered(session, 2, insert+" returning 2")
			if r := l.one(e); r.Err != nil || r.Repeated {
				t.Fatalf("the next write after %v: %+v", age, r)
			}
			seconds++
		}
		// A session that is too old and never had a row.
		l.numbered(sessionID(max(0, l.passed.Age-int64(system.SessionLifetime)-5e9), byte(i)), 1, "insert into t values('old')")
		if r := l.one(e); !errors.Is(r.Err, system.ErrSessionExpired) {
			t.Fatalf("a session of long ago: %v", r.Err)
		}
	}
	if got, want := rowsOf(t, e, "select count(*), count(distinct a) from t"), fmt.Sprintf("%d|300", 300+seconds); got != want {
		t.Errorf("%s rows", got)
	}
	if n, err := model.QueryInt(writerOf(e).Conn, "select count(*) from _rsqld_sessions"); err != nil || n > 150 {
		t.Errorf("%d sessions are kept, %v", n, err)
	}
	l.numbered(sessionID(l.passed.Age+5e9, 1), 1, "insert into t values('ahead')")
	if r := l.one(e); !errors.Is(r.Err, system.ErrSessionAhead) {
		t.Errorf("a session of the future: %v", r.Err)
	}
}

// A write whose session ID is the hash of a key is executed at any age of the cluster. Its repetition is executed only
// after the row was removed.
func TestHashedSession(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	hashed := append([]byte{0xff}, sessionID(0, 1)[1:]...)
	for _, executed := range []bool{true, false, true} {
		l.numbered(hashed, 1, "insert into t values(1)")
		if r := l.one(e); r.Err != nil || r.Repeated == executed {
			t.Fatalf("executed should be %t: %+v", executed, r)
		}
		if !executed {
			l.grow(system.SessionLifetime + time.Minute)
			for range system.SweepInterval {
				l.script("select 1")
			}
		}
	}
}

// Replicas with different batches and restarts have equal results for repeated writes, and keep the same rows of
// sessions.
func TestEqualSessions(t *testing.T) {
	t.Parallel()
	l := newLog(t)
	l.bootstrap(nil)
	l.script("create table t(id integer primary key, a unique)")
	chance := rand.New(rand.NewPCG(8, 9))
	var sent []*commandpb.Command
	for range 1500 {
		if len(sent) > 0 && chance.IntN(3) == 0 {
			c := sent[len(sent)-1-chance.IntN(min(len(sent), 20))]
			l.numbered(c.Session, c.Seq, c.GetScript().Statements[0].Sql)
			continue
		}
		c := &commandpb.Command{Session: sessionID(0, byte(chance.IntN(250))), Seq: uint64(len(l.entries)),
			Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: []string{
				"insert into t(a) values(abs(random()) % 300) returning *", "insert or rollback into t(a) values(abs(random()) % 50)",
				"update t set a = a + 1000 where id % 9 = 0", "delete from t where id in (select id from t order by random() limit 3)",
			}[chance.IntN(4)]}}}}}
		sent = append(sent, c)
		l.numbered(c.Session, c.Seq, c.GetScript().Statements[0].Sql)
		if chance.IntN(100) == 0 {
			l.grow(20 * time.Minute)
		}
	}
	want := replica{name: "one by one", batch: 1}.run(t, l)
	repeated := 0
	for _, r := range want.results {
		if r != nil && r.Repeated && !strings.Contains(fmt.Sprint(r.Err), "session") {
			repeated++
		}
	}
	if repeated < 20 {
		t.Errorf("%d results were repeated: the workload proves little", repeated)
	}
	for _, r := range []replica{{name: "17", batch: 17, restarts: 100}, {name: "500", batch: 500}, {name: "61", batch: 61, restarts: 300}} {
		if differs := l.difference(r.run(t, l), want); differs != "" {
			t.Errorf("replica %s: %s", r.name, differs)
		}
	}
}
