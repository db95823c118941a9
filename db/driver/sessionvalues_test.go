package driver

import (
	"database/sql"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestSessionValues proves that each request contains the newest session values that a node returned: on other nodes,
// in a session with another id, and through a pool. A repeated request contains the same values as its first attempt.
func TestSessionValues(t *testing.T) {
	f := newFake(2)
	off, on := &sqlpb.SessionValues{}, &sqlpb.SessionValues{ForeignKeys: true}
	var answers []*sqlpb.ServerFrame // to the next requests; then the default answers
	for _, n := range f.nodes {
		n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			x := frame.GetExecute()
			if x == nil || len(answers) == 0 {
				s.answer(frame)
				return
			}
			next := answers[0]
			answers = answers[1:]
			if e := next.GetError(); e != nil {
				e.Id = x.Id
			} else {
				next.GetDone().Id = x.Id
			}
			s.send(next)
		}
	}
	// want compares the session values of the newest request that any node received.
	want := func(when string, values *sqlpb.SessionValues) {
		t.Helper()
		var newest *sqlpb.Execute
		for _, n := range f.nodes {
			if list := n.executed(); len(list) > 0 && (newest == nil || list[len(list)-1].Id > newest.Id) {
				newest = list[len(list)-1]
			}
		}
		if !proto.Equal(newest.SessionValues, values) || (newest.SessionValues == nil) != (values == nil) {
			t.Errorf("%s: request %d has %v, want %v", when, newest.Id, newest.SessionValues, values)
		}
	}
	connector := f.connector(t, Config{})
	pool := sql.OpenDB(connector)
	defer pool.Close()
	pool.SetMaxOpenConns(1)
	exec := func(text string) error { _, err := pool.ExecContext(t.Context(), text); return err }

	f.set(func() { answers = []*sqlpb.ServerFrame{done(0, &sqlpb.Done{SessionValues: on})} })
	if err := exec("first"); err != nil {
		t.Fatal(err)
	}
	want("a new session", nil)
	again := failed(0, sqlpb.Class_CLASS_NO_QUORUM, sqlpb.Retry_RETRY_SAME, "no quorum")
	again.GetError().SessionValues = off
	f.set(func() { answers = []*sqlpb.ServerFrame{again} })
	if err := exec("second"); err != nil {
		t.Fatal(err)
	}
	want("sent again", on)
	if err := exec("third"); err != nil {
		t.Fatal(err)
	}
	want("after an error", off)
	f.nodes[0].kill()
	if err := exec("fourth"); err != nil {
		t.Fatal(err)
	}
	want("at another node", off)

	conn, err := pool.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Raw(func(c any) error {
		c.(*Conn).storedAt = time.Now().Add(-SessionLifetime)
		_, err := all(t.Context(), c.(*Conn), Request{SQL: "fifth"})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	want("in another session", off)
	tx, err := conn.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(t.Context(), "sixth"); err != nil {
		t.Fatal(err)
	}
	f.set(func() {
		requests := f.nodes[1].requests
		if begin := requests[len(requests)-2].GetBegin(); begin == nil || begin.SessionValues == nil || begin.SessionValues.ForeignKeys {
			t.Errorf("a transaction: %v", begin)
		}
	})
}

// The key foreign_keys is in the first request of a session, also at another node and after Reset.
func TestForeignKeysKey(t *testing.T) {
	for value, on := range map[string]bool{"on": true, "1": true, "OFF": false, "false": false} {
		config, err := ParseDSN("host?foreign_keys=" + value)
		if err != nil {
			t.Fatal(err)
		}
		f := newFake(2)
		c := f.open(t, Config{ForeignKeys: config.ForeignKeys})
		want := func(when string, node int) {
			t.Helper()
			run(t, c, "select")
			list := f.nodes[node].executed()
			if got := list[len(list)-1].SessionValues; got == nil || got.ForeignKeys != on {
				t.Errorf("foreign_keys=%s, %s: the request has the values %v", value, when, got)
			}
		}
		want("in a new session", 0)
		f.nodes[0].kill()
		want("at another node", 1)
		if err := errors.Join(c.ResetSession(t.Context()), c.SetState(c.State())); err != nil {
			t.Fatal(err)
		}
		want("after ResetSession and SetState", 1)
		c.values = &sqlpb.SessionValues{ForeignKeys: !on}
		if err := c.Reset(t.Context()); err != nil {
			t.Fatal(err)
		}
		want("after Reset", 1)
	}
	if _, err := ParseDSN("host?foreign_keys=maybe"); !errors.Is(err, ErrConfig) {
		t.Errorf("a wrong value: %v", err)
	}
}
