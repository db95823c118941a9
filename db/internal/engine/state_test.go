package engine

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

const years = 10 * 365 * 24 * time.Hour

func (l *log) setTime() raft.Entry {
	l.t.Helper()
	return l.command(&commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}})
}

// sweep adds entries until one at which expired rows of sessions are removed.
func (l *log) sweep() {
	l.t.Helper()
	for l.script("select 1"); len(l.entries)%system.SweepInterval != 0; {
		l.script("select 1")
	}
}

// TestWrongClock: sessions and tokens do not expire early because of a leader whose clock is ten years ahead. This
// holds during its term, under the next leader, and after the cluster time is set.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.must(e, "create table t(a)")
	session := sessionID(l.passed.Age, 1)
	l.numbered(session, 1, "insert into t values('once')")
	first := l.one(e)
	l.mint(e, "token--1", func(m *commandpb.MintToken) { m.Expires = l.time + int64(time.Hour) })
	checkOnce := func(when string) {
		t.Helper()
		l.numbered(session, 1, "insert into t values('once')")
		same(t, l.one(e), first)
		if got := rowsOf(t, e, "select count(*) from t"); got != "1" {
			t.Fatalf("%s, the write was executed %s times", when, got)
		}
	}

	right := l.time
	l.time += int64(years)
	l.sweep()
	checkOnce("while the clock is ahead")
	user := &commandpb.User{Name: "ann", Role: 1, Expires: l.time + int64(time.Hour)}
	l.command(&commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_CREATE, User: user}}})
	l.mint(e, "token--2", func(m *commandpb.MintToken) { m.Expires = l.time + int64(time.Hour) })
	wrong := l.time

	l.time = right + int64(20*time.Minute)
	l.sweep()
	checkOnce("with a right clock")
	if e.LastTime() != wrong {
		t.Errorf("the time is %v, want %v", time.Unix(0, e.LastTime()), time.Unix(0, wrong))
	}
	if r := l.use(e, "token--1", "key of n2", false); r.Err != nil {
		t.Errorf("the token of before: %v", r.Err)
	}

	l.setTime()
	if r := l.one(e); r.Err != nil || e.LastTime() != l.time {
		t.Fatalf("after SetTime, %v, the time is %v, want %v", r.Err, time.Unix(0, e.LastTime()), time.Unix(0, l.time))
	}
	token, _ := e.Token([8]byte([]byte("token--2")))
	ann, _ := e.Users().Get("ann")
	for _, expires := range []int64{token.Expires, ann.Expires} {
		if left := time.Duration(expires - l.time).Round(time.Minute); left != time.Hour {
			t.Errorf("what was made by the wrong clock for an hour expires in %v", left)
		}
	}
	checkOnce("after the time was set")
	l.must(e, "insert into t values(unixepoch('now'))")
	if got, want := rowsOf(t, e, "select a from t where a <> 'once'"), fmt.Sprint(l.time/1e9); got != want {
		t.Errorf("SQL sees the time %s, want %s", got, want)
	}
}

// TestAge: sessions expire by the time between entries, also while the cluster time does not advance.
func TestAge(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.must(e, "create table t(a)")
	session := sessionID(l.passed.Age, 1)
	l.numbered(session, 1, "insert into t values(1)")
	l.time += int64(years)
	l.script("select 1")
	l.time -= int64(years)
	l.grow(system.SessionLifetime)
	l.sweep()
	l.numbered(session, 1, "insert into t values(1)")
	if r := l.one(e); !errors.Is(r.Err, system.ErrSessionExpired) {
		t.Errorf("an hour later: %+v", r)
	}
	if n, err := model.QueryInt(writerOf(e).Conn, "select count(*) from _rsqld_sessions"); err != nil || n != 0 {
		t.Errorf("%d sessions are kept, %v", n, err)
	}
}

// TestEqualTime: replicas with different batches and restarts are equal while clocks jump and the time is set.
func TestEqualTime(t *testing.T) {
	t.Parallel()
	l := newLog(t)
	l.bootstrap(nil)
	l.script("create table t(id integer primary key, at default (strftime('%f %s', 'now')))")
	l.script("create table aborting(a unique on conflict rollback)")
	for i := range 400 {
		l.numbered(sessionID(l.passed.Age, byte(i%7)), uint64(i+1), "insert into t default values returning *")
		switch i % 40 {
		case 10:
			l.time += int64(years)
		case 20:
			l.time -= int64(years)
		case 25:
			l.setTime()
		case 30:
			l.script("insert into aborting values(1)")
		}
	}
	want := replica{name: "one by one", batch: 1}.run(t, l)
	for _, r := range []replica{{name: "17", batch: 17, restarts: 60}, {name: "500", batch: 500}} {
		if differs := l.difference(r.run(t, l), want); differs != "" {
			t.Errorf("replica %s: %s", r.name, differs)
		}
	}
}
