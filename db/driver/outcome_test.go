package driver

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestDeadlineWhileConnecting proves that a deadline ends the search for a node on time, and that the error is that of
// the context, not a claim about the node.
func TestDeadlineWhileConnecting(t *testing.T) {
	for name, dial := range map[string]func(context.Context, string) (Stream, error){
		"dialling": func(ctx context.Context, _ string) (Stream, error) {
			<-ctx.Done()
			return nil, errors.New("is rsqld running there?")
		},
		"greeting": nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(1)
			f.nodes[0].silent = true
			c := f.connector(t, Config{})
			if dial != nil {
				c.streams.dial = dial
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			begun := time.Now()
			_, err := c.Open(ctx)
			if took := time.Since(begun); took != time.Second || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrCancelled) ||
				!errors.Is(err, ErrUnreachable) || err.Error() != "interrupted: context deadline exceeded while connecting to n1:1" {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

// TestDeadlineInTransaction proves that the error of a transaction whose node does not answer wraps that of the context.
func TestDeadlineInTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(1)
		c := f.open(t, Config{})
		run(t, c, "begin immediate")
		f.set(func() { f.nodes[0].serve = func(*fakeSession, *sqlpb.ClientFrame) {} })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := all(ctx, c, Request{SQL: "insert"}); !errors.Is(err, context.DeadlineExceeded) || c.Transaction() != TxFailed {
			t.Errorf("%v, state %v", err, c.Transaction())
		}
	})
}

func TestExecutedClass(t *testing.T) {
	err := wireError(&sqlpb.Error{Class: sqlpb.Class_CLASS_TOO_LARGE, Applied: true, Retry: sqlpb.Retry_RETRY_SAME})
	if err.Class != ClassExecuted || err.Retry != RetryNever || !err.Applied || !errors.Is(err, ErrExecuted) || !errors.Is(err, ErrTooLarge) {
		t.Errorf("%#v", err)
	}
	if refused := wireError(&sqlpb.Error{Class: sqlpb.Class_CLASS_TOO_LARGE}); errors.Is(refused, ErrExecuted) || !errors.Is(refused, ErrTooLarge) {
		t.Errorf("%#v", refused)
	}
}

// TestResolveCommitUnknown proves that ResolveCommit claims no rollback if it cannot ask the cluster.
func TestResolveCommitUnknown(t *testing.T) {
	for name, prepare := range map[string]func(*fakeNode, context.CancelFunc){
		"unreachable": func(n *fakeNode, _ context.CancelFunc) { n.kill() },
		"cancelled":   func(_ *fakeNode, cancel context.CancelFunc) { cancel() },
		"no quorum": func(n *fakeNode, _ context.CancelFunc) {
			n.cluster.set(func() {
				n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
					s.send(failed(frame.GetCommit().GetId(), sqlpb.Class_CLASS_NO_QUORUM, sqlpb.Retry_RETRY_SAME, "no quorum"))
				}
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(1)
			c := f.open(t, Config{})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			prepare(f.nodes[0], cancel)
			if err := c.ResolveCommit(ctx, CommitID{Seq: 1}); !errors.Is(err, ErrOutcomeUnknown) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// TestErrorAfterFirstResult proves that no error of a write is dropped, or claims that nothing was executed, when a part
// of the answer has arrived.
func TestErrorAfterFirstResult(t *testing.T) {
	lose := func(s *fakeSession, id uint64) {
		s.send(done(id, &sqlpb.Done{Wrote: true, More: true}))
		s.cut()
	}
	garble := func(s *fakeSession, id uint64) { s.send(rowsFrame(id, []any{int64(1)})) }
	refuse := func(s *fakeSession, id uint64) {
		s.send(failed(id, sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_SAME, "busy"))
	}
	for _, test := range []struct {
		text   string
		answer func(*fakeSession, uint64)
		read   bool
		want   Class
	}{
		{"last; insert", lose, false, ClassOutcomeUnknown},
		{"last", garble, true, ClassOutcomeUnknown},
		{"insert; begin; rollback; last", refuse, false, ClassBusy},
	} {
		f := newFake(1)
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			if x := frame.GetExecute(); x != nil && strings.HasPrefix(x.Statements[0].Sql, "last") {
				test.answer(s, x.Id)
			} else {
				s.answer(frame)
			}
		}
		results, err := f.open(t, Config{}).Execute(t.Context(), Request{SQL: test.text})
		if err != nil {
			t.Fatal(err)
		}
		if test.read {
			results.NextResult()
		}
		err = errors.Join(results.Err(), results.Close())
		if got, is := errors.AsType[*Error](err); !is || got.Class != test.want || got.Retry != RetryNever {
			t.Errorf("%s: %#v, want class %s", test.text, got, test.want)
		}
	}
}

// TestSavepointNames proves that only the case of ASCII letters is ignored, so that the release of another name
// does not commit.
func TestSavepointNames(t *testing.T) {
	f := newFake(1)
	f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
		if x := frame.GetExecute(); x != nil && x.Statements[0].Sql == "release äb" {
			refusal := failed(x.Id, sqlpb.Class_CLASS_SQL, sqlpb.Retry_RETRY_NEVER, "no such savepoint")
			refusal.GetError().Transaction = s.tx
			s.send(refusal)
		} else {
			s.answer(frame)
		}
	}
	c := f.open(t, Config{})
	run(t, c, "savepoint Äb")
	if _, err := all(t.Context(), c, Request{SQL: "release äb"}); err == nil || c.Transaction() != TxOpen {
		t.Errorf("the release of another name: %v, state %v", err, c.Transaction())
	}
	if run(t, c, "release ÄB"); c.Transaction() != TxNone {
		t.Error("the release of the same name has not committed")
	}
}
