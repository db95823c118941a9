package engine

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A database is damaged for as long as its disk returns wrong pages. It is read ever more rarely meanwhile.
func TestPassingDamage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := openEngine(t, Config{})
		newLog(t).must(e, "create table t as select 1")
		noError(t, e.Close())
		intact, err := os.ReadFile(e.file())
		noError(t, err)
		corrupt(t, e, "t")
		e = openEngine(t, Config{Dir: e.config.Dir})
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select * from t", nil, new(rows)); !model.Damaged(err) {
			t.Fatalf("the read returns %v", err)
		}
		checks := map[*time.Time]bool{}
		for range 100 {
			time.Sleep(time.Second)
			if e.DismissDamage(t.Context()); e.Damage() == nil {
				t.Fatal("lasting damage was dismissed")
			}
			checks[e.damage.Load().recheck.Load()] = true
		}
		if len(checks) > 12 {
			t.Errorf("the file was read %d times in 100 s", len(checks))
		}
		file, err := os.OpenFile(e.file(), os.O_WRONLY, 0)
		noError(t, err)
		defer file.Close()
		_, err = file.Write(intact)
		noError(t, err)
		time.Sleep(50 * time.Second)
		e.DismissDamage(t.Context())
		noError(t, e.Damage())
	})
}
