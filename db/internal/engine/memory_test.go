package engine

import (
	"reflect"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/policy"
)

// The rows of an entry are stored with its session. They do not depend on the directory of the node, nor on what the
// writer has in memory: the restarted engine has not used the virtual tables yet.
func TestRowsOfAnEntryAreThoseOfARestart(t *testing.T) {
	t.Parallel()
	texts := []string{"explain select * from ft", "explain insert into t values(7, 8)", "explain query plan select * from ft, rt, t where t.a = rt.id",
		"pragma table_list(rt)", "pragma table_info(rt)", "pragma table_xinfo(ft)", "pragma index_list(t)", "pragma integrity_check(ft)"}
	names, _ := policy.PragmaNames()
	for _, name := range names {
		texts = append(texts, "pragma "+name)
	}
	old := openEngine(t, Config{})
	l := newLog(t)
	l.must(old, `create table t(a integer primary key, b); create index t_b on t(b); create view broken as select * from absent;
		create virtual table rt using rtree(id, x0, x1, +note); create virtual table ft using fts5(a, b); create virtual table gp using geopoly(z)`)
	l.must(old, "insert into rt values(1, 2, 3, 4); insert into ft values('x', 'y'); select * from ft, rt, gp")
	restarted := openEngine(t, copyFiles(t, old))
	for _, text := range texts {
		l.script(text)
	}
	want, got := l.apply(old), l.apply(restarted)
	for i, text := range texts {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("%s: after a restart %+v, %v, without %+v, %v", text, got[i].Statements, got[i].Err, want[i].Statements, want[i].Err)
		}
	}
}
