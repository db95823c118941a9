package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

// Trim truncates a long write-ahead log only when the database is idle, and leaves a short one for the next writes.
func TestTrimTruncatesIdleLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const kept = 1 << 20
		e := openEngine(t, Config{KeptLogBytes: kept})
		l := newLog(t)
		l.must(e, "create table t(a)")
		trim := func(times int) (logSize int64) {
			for range times {
				e.Trim()
				time.Sleep(time.Second)
			}
			logSize, err := e.room.LogSize()
			noError(t, err)
			return logSize
		}
		if trim(3) == 0 {
			t.Error("a short log was truncated")
		}
		for range 3 {
			fill(l, e, 2)
			trim(1)
			if frames, moved := noop(t, e); moved > 0 || frames == 0 {
				t.Errorf("%d of %d frames were moved between writes", moved, frames)
			}
		}
		if size := trim(2); size > kept {
			t.Errorf("the idle log has %d bytes, want at most %d", size, kept)
		}
		if got := rowsOf(t, e, "select count(*), sum(length(a)) from t"); got != "24|6000000" {
			t.Errorf("after the log was truncated: %s", got)
		}
	})
}

// The checkpointer may leave a long tail only if the space for that is not the reserve.
func TestHasSpaceSparesReserve(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 10<<20, nil }
	if !e.hasSpace(5<<20) || e.hasSpace(20<<20) {
		t.Error("the space is not 10 MiB")
	}
}
