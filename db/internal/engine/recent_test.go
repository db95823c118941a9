package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
)

// The newest result of each session is kept, regardless of its size and of how many entries follow, also after a restart and
// after a batch was rolled back.
func TestRecentResults(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(id integer primary key, a)")
	chance := rand.New(rand.NewPCG(3, 4))
	type write struct {
		seq    uint64
		sql    string
		result *model.Result
	}
	const sessions = 2 * system.RecentEntries / 3
	written := make([]write, sessions)
	repeated := 0
	for i := range 6 * system.RecentEntries {
		n := chance.IntN(sessions)
		if chance.IntN(4) == 0 {
			n = chance.IntN(10) // some sessions write often
		}
		w := &written[n]
		session := sessionID(0, byte(n))
		session[14] = byte(n >> 8)
		if w.result != nil && chance.IntN(3) == 0 {
			l.numbered(session, w.seq, w.sql)
			if same(t, l.one(e), w.result); t.Failed() {
				t.FailNow()
			}
			repeated++
			continue
		}
		w.seq++
		w.sql = fmt.Sprintf("insert into t(a) values(%d)", i)
		switch chance.IntN(8) {
		case 0:
			w.sql += " returning a, 'a result that does not fit into a record'"
		case 1:
			w.sql = fmt.Sprintf("insert or rollback into t(id) values(%d), (%[1]d)", 1_000_000+i)
		}
		l.numbered(session, w.seq, w.sql)
		if w.result = l.one(e); w.result.Repeated {
			t.Fatalf("write %d of session %d was not executed", w.seq, n)
		}
		if recalled, err := e.Recall([16]byte(session), w.seq, digestOf(w.sql)); err != nil || recalled == nil || recalled.Index != w.result.Index {
			t.Fatalf("Recall returns %+v, %v after write %d of session %d", recalled, err, w.seq, n)
		}
		if chance.IntN(200) == 0 {
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			e = openEngine(t, Config{Dir: e.config.Dir})
		}
	}
	if repeated < system.RecentEntries {
		t.Errorf("only %d writes were repeated", repeated)
	}
}
