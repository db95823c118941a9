package driver

import (
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestKey proves that each attempt of a write contains its key, and that a key needs a write which can be repeated.
func TestKey(t *testing.T) {
	f := newFake(2)
	f.nodes[0].serve = func(s *fakeSession, _ *sqlpb.ClientFrame) { s.node.kill() }
	c := f.open(t, Config{})
	if _, err := all(t.Context(), c, Request{Statements: []Statement{{"insert ?", []any{1}}, {"insert ?", []any{2}}}, Atomic: true, Key: "k"}); err != nil {
		t.Fatal(err)
	}
	first, second := f.nodes[0].executed(), f.nodes[1].executed()
	if len(first) != 1 || len(second) != 1 || first[0].Key != "k" || second[0].Key != "k" || len(second[0].Statements) != 2 || second[0].Seq == 0 {
		t.Errorf("n1 got %v, n2 got %v", first, second)
	}
	for name, r := range map[string]Request{
		"several writes": {SQL: "insert; insert", Key: "k"},
		"a long key":     {SQL: "insert", Key: strings.Repeat("k", MaxKey+1)},
		"invalid text":   {Statements: []Statement{{SQL: "\xff"}}},
	} {
		if _, err := c.Execute(t.Context(), r); !errors.Is(err, ErrProtocol) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A write that its key would not protect is refused before any part of it is sent. Other requests ignore their key.
func TestKeyIsNeverIgnored(t *testing.T) {
	for _, test := range []struct {
		before, text string
		isRefused    bool
	}{
		{"", "begin; savepoint a; insert; release a; commit", true},
		{"", "savepoint a; savepoint b; insert; release a", true},
		{"", "insert; begin; rollback", true},
		{"", "begin; insert", true},
		{"begin", "insert", true},
		{"begin", "commit", true},
		{"begin", "rollback; insert", true},
		{"savepoint a", "release a", true},
		{"", "begin; insert; commit", false},
		{"", "begin; savepoint a; select 1; release a; commit", false},
		{"", "savepoint a", false},
		{"begin", "select 1", false},
		{"begin", "rollback", false},
	} {
		f := newFake(1)
		c := f.open(t, Config{})
		if test.before != "" {
			run(t, c, test.before)
		}
		sent, state := len(f.nodes[0].executed()), c.Transaction()
		_, err := all(t.Context(), c, Request{SQL: test.text, Key: "k"})
		isUntouched := len(f.nodes[0].executed()) == sent && c.Transaction() == state
		if test.isRefused && !(errors.Is(err, ErrProtocol) && isUntouched) {
			t.Errorf("%+v returns %v, and the node has executed %v", test, err, f.nodes[0].executed())
		}
		if !test.isRefused && err != nil {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// Release 0.12.0 has sent named arguments in the order of the caller. A retry finds the result of such a request.
func TestKeyWithUnsortedNames(t *testing.T) {
	f := newFake(1)
	f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
		if x := frame.GetExecute(); x != nil && !slices.Equal(x.Statements[0].Names, []string{"b", "a"}) {
			s.send(failed(x.Id, sqlpb.Class_CLASS_PROTOCOL, sqlpb.Retry_RETRY_NEVER, "used for another request"))
			return
		}
		s.answer(frame)
	}
	retry := Request{SQL: "insert :a, :b", Args: []any{sql.Named("b", 2), sql.Named("a", 1)}, Key: "k"}
	_, err := all(t.Context(), f.open(t, Config{}), retry)
	if sent := f.nodes[0].executed(); err != nil || len(sent) != 2 || sent[1].Key != "k" {
		t.Errorf("%v after the requests %v", err, sent)
	}
}

// TestReset proves that a Conn has the initial session values, level and index after Reset.
func TestReset(t *testing.T) {
	f := newFake(1)
	c := f.open(t, Config{})
	c.values = &sqlpb.SessionValues{ForeignKeys: true}
	c.SetMinIndex(1 << 40)
	if err := c.SetLevel(LevelStrong); err != nil {
		t.Fatal(err)
	}
	run(t, c, "select")
	if err := c.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	run(t, c, "select")
	got := f.nodes[0].executed()
	if x := got[0]; x.MinIndex != 0 || x.Level != sqlpb.Level_LEVEL_STRONG || x.SessionValues == nil {
		t.Errorf("before: %v", x)
	}
	if x := got[1]; x.MinIndex >= 1<<40 || x.Level != sqlpb.Level_LEVEL_UNSPECIFIED || x.SessionValues != nil {
		t.Errorf("after: %v", x)
	}
}

// TestResolveCommit proves that another Conn requests the result of a commit with the session and number of the first
// one, and that a refused commit must be repeated with its whole transaction.
func TestResolveCommit(t *testing.T) {
	f := newFake(1)
	first, second, third := f.open(t, Config{}), f.open(t, Config{}), f.open(t, Config{})
	run(t, first, "insert")
	if err := first.BeginTransaction(t.Context(), TxOptions{Immediate: true}); err != nil {
		t.Fatal(err)
	}
	id := first.NextCommit()
	if err := errors.Join(first.Commit(t.Context()), second.ResolveCommit(t.Context(), id)); err != nil {
		t.Fatal(err)
	}
	var commits []*sqlpb.Commit
	for _, frame := range f.nodes[0].requests {
		if commit := frame.GetCommit(); commit != nil {
			commits = append(commits, commit)
		}
	}
	hellos := f.nodes[0].hellos
	if last := hellos[len(hellos)-1]; len(commits) != 2 || commits[0].Seq != commits[1].Seq || string(last.Session) != string(id.Session[:]) {
		t.Errorf("the commits are %v, and the last hello is %v", commits, last)
	}
	f.set(func() {
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			s.send(failed(frame.GetCommit().Id, sqlpb.Class_CLASS_NO_QUORUM, sqlpb.Retry_RETRY_TRANSACTION, "not committed"))
		}
	})
	if err := third.ResolveCommit(t.Context(), id); !errors.Is(err, ErrNoQuorum) || !IsRetryable(err) {
		t.Error(err)
	}
}
