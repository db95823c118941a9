package writer

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An entry is slow by its time, however little work the meter has counted.
func TestSlowEntryIsNoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, model.NewestVersion)
		f.must("create table t(a)")
		f.config.Slow = new(atomic.Uint64)
		f.config.Inserted = func(sqlite.Update) { time.Sleep(2 * model.LongTime) }
		slow := f.must("insert into t values(1)")
		f.must("delete from t")
		if got := f.config.Slow.Load(); got != uint64(slow.Index) {
			t.Errorf("got the entry %d, want %d", got, slow.Index)
		}
	})
}
