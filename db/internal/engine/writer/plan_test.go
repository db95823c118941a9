package writer

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const plannedSchema = `create table t(id integer primary key, name text collate nocase, state, a, b);
	create table u(id integer primary key, t, day); create table log(id, what);
	create index by_name on t(name); create index by_t on u(t, day); create index open on t(a) where state = 'open';
	create trigger logged after update on t
		begin insert into log select id, upper(new.name) from u where t = new.a; end;
	with recursive n(i) as (select 1 union all select i + 1 from n where i < 200)
		insert into t select i, char(97 + i % 3) || i, iif(i % 9, 'done', 'open'), i % 4, printf('%600s', i) from n;
	insert into u select id, iif(id < 150, 2, id), id % 7 from t`

// The result and the counts of an entry do not depend on the arguments for which its statements were compiled before.
func TestEarlierArguments(t *testing.T) {
	t.Parallel()
	statements := []string{
		"select t.name, u.day from u join t on t.id = u.t where u.t = ? and t.a = ?",
		"select id from u where t = ? order by day desc limit ?",
		"update t set b = b || 'x' where name like ? and a = ? returning id",
		"delete from t where state = ? and a > ? returning id",
		"insert into log select id, b from t where a = ? and id < unixepoch() order by name limit ? returning id",
	}
	values := []any{nil, int64(0), int64(1), int64(2), int64(170), 1.0, "open", "done", "a%", "b1%", "%1"}
	for _, version := range []uint32{4, model.NewestVersion} {
		for _, schema := range []string{plannedSchema, plannedSchema + "; analyze"} {
			fresh, used := rehearse(t, version, schema), rehearse(t, version, schema)
			random := rand.New(rand.NewPCG(1, 2))
			for _, sql := range statements {
				args := make([]any, 2)
				for range 60 {
					args[random.IntN(2)] = values[random.IntN(len(values))]
					budget := model.Unlimited
					budget.Light = random.IntN(2) == 0 // it lowers the limit for values
					fresh.Conn.ClearCache()
					got, want := used.asEntry(budget, sql, args...), fresh.asEntry(budget, sql, args...)
					if got != want || used.Counts() != fresh.Counts() {
						t.Fatalf("version %d, %s with %v: %q %+v, and without the cache %q %+v",
							version, sql, args, got, used.Counts(), want, fresh.Counts())
					}
				}
			}
		}
	}
}

// Entries and transactions compile a join once, except in the execution versions whose logs depend on compilations.
func TestJoinIsCompiledOnce(t *testing.T) {
	t.Parallel()
	const join = "select t.name, u.day from u join t on t.id = u.t where u.t = ?"
	for version, want := range map[uint32]int{4: 2, model.NewestVersion: 0} {
		w, compilations := rehearse(t, version, plannedSchema), 0
		w.Conn.SetAuthorizer("counting", func(a sqlite.Action) sqlite.Decision {
			if a.Op == sqlite.OpRead && a.Arg2 == "day" {
				compilations++
			}
			return sqlite.Allow
		})
		for _, id := range []int64{150, 160} {
			compilations = 0
			if got := w.asEntry(model.Unlimited, join, id); !strings.HasPrefix(got, "name day [[") {
				t.Fatal(got)
			}
			if err := w.asStep(true, join, id+1); err != nil {
				t.Fatal(err)
			}
		}
		if compilations != want {
			t.Errorf("version %d: %d compilations for a further entry and step, want %d", version, compilations, want)
		}
	}
}
