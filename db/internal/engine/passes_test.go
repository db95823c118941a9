package engine

import (
	"context"
	"crypto/sha256"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Halt ends the passes over the files of all databases, and none of them takes that for damage.
func TestHaltEndsPasses(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	x.start()
	a := engineOf(t, x.s, x.a)
	x.s.Halt()
	for _, e := range []*Engine{x.s.root, a} {
		err := e.checkAfter(model.Damagef("an index is wrong"))
		if wantIs(t, err, model.ErrClosed); model.Damaged(err) {
			t.Errorf("an interrupted check reports damage: %v", err)
		}
	}
	_, err := x.s.Snapshot()
	wantIs(t, err, model.ErrClosed)
	_, err = x.s.CopyOf(t.Context(), x.b)
	wantIs(t, err, model.ErrClosed)
	image := imageOf(t, x.twin)
	wantIs(t, x.s.Restore(image.Meta(), image), model.ErrClosed)
	noError(t, x.s.Damage())
	x.start()
	x.wantHealed()
}

// The preparation of a snapshot ends with its context.
func TestSnapshotEndsWithContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, l := openSet(t, Config{}), newLog(t)
		l.bootstrap(nil)
		l.create("a")
		l.mustSet(s)
		s.applying.acquire()
		time.AfterFunc(time.Minute, s.applying.release)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.SnapshotContext(ctx)
		time.Sleep(time.Minute)
		wantIs(t, err, context.DeadlineExceeded)
	})
}

// A query gets the only turn while the consistency check waits for the disk.
func TestHashingWaitsWithoutTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := openEngine(t, Config{})
		newLog(t).must(e, "create table t as select zeroblob(100000)")
		var latency time.Duration
		o := sqlite.CheckpointOptions()
		o.Fault = func(sqlite.FaultOp, string, int64, int) int { time.Sleep(latency); return 0 }
		conn, err := sqlite.Open(e.file(), o)
		noError(t, err)
		noError(t, conn.Exec("select count(*) from t"))
		time.Sleep(time.Minute) // reads get the last core too
		latency = time.Second
		h := contentHasher{ctx: t.Context(), limits: e.limits, conn: conn, sum: sha256.New(), rows: new(atomic.Int64)}
		hashed := make(chan error, 1)
		go func() { hashed <- h.hashTable("t", "select * from t") }()
		synctest.Wait()
		began, turns := time.Now(), e.limits.Turns.Size()
		for range turns {
			noError(t, e.limits.BeginTurn(t.Context(), share.User{}))
		}
		if waited := time.Since(began); waited != timePerTurn {
			t.Errorf("a query has waited for %v", waited)
		}
		for range turns {
			e.limits.EndTurn(share.User{})
		}
		noError(t, <-hashed)
		noError(t, conn.Close())
	})
}

// A repair does not read the copy that a peer has just checked.
func TestFreshCopyIsNotChecked(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	x.damage("missing")
	x.wantOutage()
	x.receiveCopy()
	if e := engineOf(t, x.s, x.a); e.intact.Load() != nil || e.isFreshCopy.Load() {
		t.Error("the repair has checked the copy, or the next one would not")
	}
}
