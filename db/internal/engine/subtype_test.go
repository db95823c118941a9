package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A new index that would miss rows is refused, except in a dump and in the entries of earlier versions.
func TestIndexOnSubtype(t *testing.T) {
	t.Parallel()
	const refusal = `passes the column "a" as a value to json_array() is not supported`
	creations := []string{
		"create index i on t(json_array(a))", "create index j on t(b) where json_array(a) > ''",
		"create table u(a, v as (json_array(a)) unique)",
		"create temp table v(a); create index k on v(json_array(a)); drop table v",
	}
	l, e := openAt(t, 11)
	l.must(e, "create table t(a, b)")
	for _, create := range creations {
		if err := l.run(e, create).Err; !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: %v", create, err)
		}
		if trial, err := l.try(t.Context(), e, create); err != nil || !strings.Contains(fmt.Sprint(trial.Result.Err), refusal) {
			t.Errorf("the trial of %s: %v, %v", create, trial, err)
		}
	}
	x := l.begin(e)
	if _, err := x.try(creations[0]); !strings.Contains(fmt.Sprint(err), refusal) {
		t.Errorf("in a transaction: %v", err)
	}
	x.Kill(context.Canceled)
	if got := rowsOf(t, e, "select group_concat(name) from sqlite_schema"); got != "t" {
		t.Errorf("the refusals have left %s", got)
	}

	values := e.NewSessionValues()
	values.ForeignKeys = false
	l.session = &values
	l.must(e, creations...)
	l.session = nil
	l.must(e, "create index if not exists i on t(json_array(a))", "create index other on t(b)", "alter table t rename to w",
		"alter table w add c", "reindex")

	l, e = openAt(t, 10)
	l.must(e, append([]string{"create table t(a, b)"}, creations...)...)
}

// The indexes that the refusal advises agree with their table after each kind of write.
func TestIndexWithoutSubtype(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 11)
	l.must(e, "create table t(id integer primary key, a); create table source(a)",
		"create trigger r after insert on source begin insert into t(a) values (new.a); end")
	keys := []string{"json_array(json(a))", "json_array(a || '')", "json_array(a + 0)"}
	for i, key := range keys {
		l.must(e, fmt.Sprintf("create index i%d on t(%s)", i, key))
	}
	l.must(e, "insert into t values (1, json('[1]')), (2, '[2]'), (3, '[3]')", "update t set a = json_array(2) where id = 2",
		"insert into t values (3, json('[4]')) on conflict do update set a = excluded.a", "insert into source values (json('[5]'))")
	for i, key := range keys {
		count := fmt.Sprintf("select count(*) from t %%s where %s in (select %[1]s from t not indexed)", key)
		indexed, all := rowsOf(t, e, fmt.Sprintf(count, fmt.Sprint("indexed by i", i))), rowsOf(t, e, fmt.Sprintf(count, "not indexed"))
		if indexed != "4" || all != "4" {
			t.Errorf("the index on %s finds %s of %s rows", key, indexed, all)
		}
	}
	if got := rowsOf(t, e, "pragma integrity_check"); got != "ok" {
		t.Error(got)
	}
}

// A default without foreign keys is no sign of a dump. Only the session's own pragma is.
func TestIndexOnSubtypeWithoutForeignKeys(t *testing.T) {
	t.Parallel()
	const create = "create index i on t(json_array(a))"
	for _, keys := range []bool{false, true} {
		l, e := openAt(t, uint32(model.DeclinedKeys))
		l.must(e, "create table t(a)")
		l.session = &model.SessionValues{ForeignKeys: keys}
		if err := l.run(e, create).Err; !strings.Contains(fmt.Sprint(err), "run PRAGMA foreign_keys=OFF first") {
			t.Errorf("with foreign keys %t: %v", keys, err)
		}
		l.session = l.must(e, "PRAGMA foreign_keys=OFF", "delete from t").Session
		l.must(e, create)
	}
}
