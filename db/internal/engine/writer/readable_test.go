package writer

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestUnreadableDefinition(t *testing.T) {
	t.Parallel()
	forVersions(t, 2, func(t *testing.T, f *fixture) {
		f.must("create table t(a)")
		for _, sql := range []string{
			"create view if not exists if as select 1",
			"create table if not exists if(a)",
			"create index main.if on t(a)",
			"create trigger if not exists if after insert on t begin select 1; end",
			"create temp view if not exists if as select 1",
			"create virtual table if not exists if using fts5(a)",
		} {
			committed := f.State
			f.check(errors.Join(f.Begin(), f.BeginSteps(0, model.SessionValues{})))
			_, err := f.ReplayStatement(&sqlpb.Statement{Sql: sql}, nil)
			if _, ends := errors.AsType[*FatalError](err); !ends || !isRefusal(err) {
				t.Errorf("%s in a transaction: %v", sql, err)
			}
			f.check(f.RollBack(&committed))

			code, doubts := sqlite.CodeAuth, 0
			if !f.Follows(model.ReadableSchemas) {
				code, doubts = sqlite.CodeCorrupt, f.doubts+1
			}
			if r := f.apply(f.request("insert into t values (1)", sql)); r.Code != code || f.doubts != doubts {
				t.Errorf("%s: %v after %d doubts", sql, r.Err, f.doubts)
			}
		}
		f.expect("select count(*) from t", 0)
	})
}

// Up to version 4 these statements succeed, and the database must stay usable.
func TestTriggerOnNewShadowTable(t *testing.T) {
	t.Parallel()
	const trigger = "create trigger r after insert on g_content begin select 1; end;"
	for _, sql := range []string{
		"create virtual table f using fts5(a, content=''); create table g_content(a);" + trigger +
			"alter table f rename to g",
		"create virtual table g using fts5(a, content=''); create temp table g(a); create table g_content(a);" +
			trigger,
	} {
		forVersions(t, 4, func(t *testing.T, f *fixture) {
			err, triggers := f.apply(f.request(sql)).Err, int64(0)
			if !f.Follows(model.ReadableSchemas) {
				f.check(err)
				triggers = 1
			} else if !isRefusal(err) {
				t.Errorf("%s: %v", sql, err)
			}
			f.restart("")
			f.must("create virtual table h using fts5(a)")
			f.expect("select count(*) from sqlite_schema where type = 'trigger'", triggers)
			if f.apply(f.request("delete from h_data")).Err == nil {
				t.Error("shadow tables are writable")
			}
		})
	}
}

// A definition that is damaged on one node is no result.
func TestDamagedDefinitionIsNotRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, model.NewestVersion)
	f.must("create table t(a)")
	conn, err := sqlite.Open(f.path, sqlite.Options{})
	f.check(err)
	const damage = "pragma writable_schema=on; update sqlite_schema set sql = 'create x' where name = 't'"
	f.check(errors.Join(conn.Exec(damage), conn.Close()))
	b, err := f.ApplyBatch([]model.Entry{{Command: f.request("create table u(a)")}}, func() bool { return false })
	if !model.Damaged(err) || len(b.Results) > 0 {
		t.Errorf("the results are %v, and the error is %v", b.Results, err)
	}
}
