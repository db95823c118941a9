package store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/task"
)

func hotRow(n uint64) txn.Label { return txn.Label{Text: 1, Rows: n} }

// withGuards runs f in virtual time after a conflict of the text of hotRow. ask requests a guard.
func withGuards(t *testing.T, f func(t *testing.T, gs *guards, ask func(r *reader, l txn.Label, waits bool))) {
	synctest.Test(t, func(t *testing.T) {
		gs := new(guards)
		gs.noteConflict(hotRow(0))
		f(t, gs, func(r *reader, l txn.Label, waits bool) {
			t.Helper()
			if got, err := gs.request(r, l); got != waits || err != nil {
				t.Fatalf("waits for %v: %t, %v", l, got, err)
			}
		})
	})
}

func TestOnlyHotTextsHaveGuards(t *testing.T) {
	withGuards(t, func(t *testing.T, gs *guards, ask func(*reader, txn.Label, bool)) {
		var a, b, c reader
		ask(&a, txn.Label{Text: 2}, false)
		ask(&b, txn.Label{Text: 2}, false)
		ask(&a, hotRow(1), false)
		ask(&a, hotRow(1), false)
		ask(&b, hotRow(2), false)
		ask(&b, hotRow(1), true)
		time.Sleep(hotTime + 1)
		ask(&c, hotRow(1), false)
		gs.release(&b)
		gs.release(&a)
		if !task.IsClosed(b.ready) || len(gs.byRows) > 0 {
			t.Errorf("an ended reader waits, or guards remain: %v", gs.byRows)
		}
	})
}

func TestDeadlockIsConflict(t *testing.T) {
	withGuards(t, func(t *testing.T, gs *guards, ask func(*reader, txn.Label, bool)) {
		var r [4]reader
		for i := range uint64(3) {
			ask(&r[i], hotRow(i), false)
		}
		ask(&r[3], hotRow(2), true)
		ask(&r[0], hotRow(1), true)
		ask(&r[1], hotRow(2), true)
		if _, err := gs.request(&r[2], hotRow(0)); !errors.Is(err, engine.ErrConflict) {
			t.Errorf("got %v", err)
		}
		gs.release(&r[2])
		if !task.IsClosed(r[1].ready) || task.IsClosed(r[3].ready) {
			t.Error("the waiter that holds a guard is not the next")
		}
	})
}

func TestWaitsForGuardsAreBounded(t *testing.T) {
	withGuards(t, func(t *testing.T, gs *guards, ask func(*reader, txn.Label, bool)) {
		var idle, first, second reader
		ask(&idle, hotRow(1), false)
		ask(&first, hotRow(1), true)
		ask(&second, hotRow(1), true)
		began := time.Now()
		gs.wait(t.Context(), &first)
		gs.release(&idle) // it has lost the guard, and must not pass it on
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		gs.wait(ctx, &second)
		g := gs.byRows[1]
		if took := time.Since(began); took != guardLease+time.Millisecond || g.holder != &first || len(g.queue) > 0 {
			t.Errorf("after %v the guard is %+v", took, g)
		}
	})
}

func TestReadersOfCommonRowOverlap(t *testing.T) {
	for change := range uint64(2) {
		withGuards(t, func(t *testing.T, gs *guards, ask func(*reader, txn.Label, bool)) {
			var r [2 * commonAfter]reader
			for i := range r {
				ask(&r[i], hotRow(1), i > 0)
			}
			for i := range uint64(commonAfter + 1) {
				gs.noteResult(&r[i], hotRow(1), i*change)
				gs.release(&r[i])
			}
			if passes := task.IsClosed(r[len(r)-1].ready); passes != (change == 0) {
				t.Errorf("with changes of %d, the last waiter passes: %t", change, passes)
			}
			ask(new(reader), hotRow(1), change > 0)
			ask(new(reader), hotRow(1), change > 0)
			gs.noteConflict(hotRow(1))
			ask(new(reader), hotRow(1), change > 0)
			ask(new(reader), hotRow(1), true)
		})
	}
}
