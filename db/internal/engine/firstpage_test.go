package engine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
)

func TestFirstPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const page = endless + "zeroblob(1000) from n limit 100"
		e, all := openEngine(t, Config{MaxReaders: 4}), share.User{}
		rowsOf(t, e, "select 1") // opens a connection

		// A page needs no turn. Its rows count as a reader until the client has taken them.
		e.limits.Turns.Withhold(e.limits.Turns.Size())
		got := &rows{onRow: func() error {
			if e.limits.Slots.Used() != 1 {
				return errors.New("the rows are in no share")
			}
			return nil
		}}
		if done, err := e.Query(t.Context(), model.SessionValues{}, page, nil, got); err != nil || done.Rows != 100 {
			t.Errorf("%d rows: %v", done.Rows, err)
		}
		e.limits.Turns.Withhold(0)

		// It waits for a core without a connection, and can be cancelled meanwhile.
		for range e.limits.Turns.Size() {
			if err := e.limits.BeginTurn(t.Context(), all); err != nil {
				t.Fatal(err)
			}
			defer e.limits.EndTurn(all)
		}
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			if synctest.Wait(); e.Reads().Oldest() != 0 {
				t.Error("a read that waits has a connection")
			}
		}()
		if _, err := e.Query(ctx, model.SessionValues{}, page, nil, new(rows)); !errors.Is(err, context.Canceled) {
			t.Errorf("the cancelled read returns %v", err)
		}
	})
}
