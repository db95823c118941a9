package engine

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// A read reports the entry that it has seen, also between the commit of a batch and the publication of its state.
func TestReadReportsItsEntry(t *testing.T) {
	t.Parallel()
	s, l, a, _ := twoDatabases(t, Config{})
	e := engineOf(t, s, a)
	rowsOf(t, e, "select * from t") // opens a connection
	unpublished := e.State()
	want := l.in(a, "insert into t values(1)").ID.Index
	l.mustSet(s)
	defer e.committed.Store(e.committed.Swap(unpublished))
	pin, err := e.Pin(t.Context(), model.SessionValues{})
	noError(t, err)
	got := []any{pin.Index()}
	noError(t, pin.Close())
	for _, text := range []string{"select * from t", "select * from t where v = 2"} {
		done, err := e.Query(t.Context(), model.SessionValues{}, text, nil, discard{})
		noError(t, err)
		got = append(got, done.Index)
	}
	if fmt.Sprint(got) != fmt.Sprint([]any{want, want, want}) {
		t.Errorf("a snapshot, a read with rows and one without report %v, want %d", got, want)
	}
}

// The commit does not repeat an EXPLAIN, so later statements must not see its effect on changes().
func TestExplainKeepsCounters(t *testing.T) {
	t.Parallel()
	e, _ := withTable(t, Config{})
	tx, err := e.Begin(model.SessionValues{}, txn.StepOptions{})
	noError(t, err)
	defer tx.Kill(model.ErrClosed)
	for _, text := range []string{"insert into t values(1)", "explain delete from t", "insert into t select json('invalid') where changes() <> 1"} {
		r, _, err := tx.Run(t.Context(), txn.StepOptions{}, text, new(model.Arguments))
		if noError(t, err); r.Rows != nil {
			noError(t, r.Rows.Close())
		}
	}
}
