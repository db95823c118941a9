package engine

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Statements that are shorter than the interval of the progress callback count too.
func TestShortStatementsCount(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(a)")
	const inserts, leastSteps = 1000, 5 // of each: it begins, opens the table, makes a rowid and a record, and inserts it
	before := e.WriterSteps()
	l.must(e, strings.Repeat("insert into t values(1);", inserts))
	if steps := e.WriterSteps() - before; steps < inserts*leastSteps {
		t.Errorf("%d inserts count %d steps", inserts, steps)
	}
}

// One step, such as a sort, may take any time. The writer is stalled only if it waits for a file, or runs no statement.
func TestStalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			running, waiting int64
			stalled          bool
		}{{1, 0, false}, {1, 1, true}, {0, 0, true}} {
			e := &Engine{shared: new(shared)}
			e.activity.begin(time.Now())
			for range test.running {
				e.activity.BeginStatement()
			}
			e.activity.Waiting.Store(test.waiting)
			time.Sleep(stallTime)
			if work, _ := e.Applying(); work.Stalled != test.stalled {
				t.Errorf("%+v: got %+v", test, work)
			}
		}
	})
}

// The writer counts as computing while it compiles or runs a statement of an entry, and not afterwards.
func TestStatementsAreRunning(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, "create table t(a)")
	w, a := writerOf(e), &e.activity
	var compiles, runs bool
	current := w.Preparer.Settings
	w.Preparer.Settings = func() model.Settings {
		compiles = compiles || a.Computes()
		return current()
	}
	w.Config().Inserted = func(sqlite.Update) { runs = runs || a.Computes() }
	l.must(e, "insert into t values(1)")
	if !compiles || !runs || a.Computes() || a.Waiting.Load() != 0 {
		t.Errorf("compiling %t, running %t, afterwards %t and %d", compiles, runs, a.Computes(), a.Waiting.Load())
	}
}
