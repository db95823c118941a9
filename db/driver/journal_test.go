package driver

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestCancelledIsNotRepeated proves that a statement that has ended at its deadline is not executed again without one.
func TestCancelledIsNotRepeated(t *testing.T) {
	for class, repeats := range map[sqlpb.Class]bool{sqlpb.Class_CLASS_SQL: true, sqlpb.Class_CLASS_CANCELLED: false} {
		f := newFake(2)
		for _, n := range f.nodes {
			n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
				if x := frame.GetExecute(); x == nil || x.Statements[0].Sql != "select" {
					s.answer(frame)
					return
				}
				s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: &sqlpb.Error{
					Id: frame.GetExecute().Id, Class: class, Retry: sqlpb.Retry_RETRY_NEVER, Transaction: s.tx}}})
			}
		}
		c := f.begun(t, Config{RepeatTransactions: true}, TxOptions{})
		if _, err := all(t.Context(), c, Request{SQL: "select"}); err == nil {
			t.Fatal("the query has succeeded")
		}
		f.set(func() { f.leader = 2 })
		f.nodes[0].kill()
		_, err := all(t.Context(), c, Request{SQL: "insert"})
		if trace := f.nodes[1].trace(); (err == nil) != repeats || strings.Contains(trace, "select") != repeats {
			t.Errorf("after %v, the next node receives %q, and the error is %v", class, trace, err)
		}
	}
}
