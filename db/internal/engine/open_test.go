package engine

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// An Engine without a Set restores a snapshot, applies entries up to the first one about databases, and keeps them.
func TestOpenWithoutSet(t *testing.T) {
	t.Parallel()
	config := Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: slog.New(slog.DiscardHandler)}
	open := func() *Engine {
		e, err := Open(config)
		noError(t, err)
		t.Cleanup(func() { noError(t, e.Close()) })
		return e
	}
	l, donor, e := newLog(t), openEngine(t, Config{}), open()
	l.bootstrap(nil)
	l.must(donor, "create table t(a); insert into t values(1)")
	image := snapshotOf(t, donor)
	wrong := image.Meta()
	wrong.Size /= 2
	if err := e.Restore(wrong, image); err == nil {
		t.Fatal("half of a snapshot was restored")
	}
	noError(t, e.Restore(image.Meta(), image))

	l.script("insert into t values(2)")
	l.create("named")
	l.script("insert into t values(3)")
	results, err := e.Apply(l.entries[e.Applied():])
	wantIs(t, err, errNeedsSet)
	noError(t, e.Close())
	wantIs(t, e.Restore(image.Meta(), image), model.ErrClosed)

	e = open()
	if got := rowsOf(t, e, "select a from t"); got != "1 2" || len(results) != 1 || e.Applied() != 3 {
		t.Errorf("got the rows %q and %d results at entry %d", got, len(results), e.Applied())
	}
}
