package writer

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	createFullText = "create virtual table v using fts5(a);"
	createRTree    = "create virtual table v using rtree(id, a, b);"
)

func isObstacle(err error) bool {
	return isRefusal(err) && strings.Contains(err.Error(), "could make writes of the virtual table")
}

func TestNewObstacle(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ schema, sql, errorOf4 string }{
		{createFullText, "create unique index i on v_docsize(sz)", ""},
		{createFullText, "create index i on 'V_CONTENT'(json(c0))", ""},
		{createFullText, "create index i on v_content(id) where json(c0)", ""},
		{createFullText, "create index i on v_data(block)", ""},
		{createFullText, "create table c(p REFERENCES [V_Idx])", ""},
		{createFullText + "create table c(a)", "alter table c add p references v_config", ""},
		{createFullText + "create table c(p references w_data)", "alter table v rename to W", ""},
		{createRTree, "create unique index i on v_rowid(nodeno)", ""},
		{"create table c(p references v_data(absent))", createFullText, "constructor failed"},
		{"create table c(p references v_node(absent))", createRTree, "mismatch"},
		{"create table c(p references v_parent)", "create virtual table v using GEOPOLY(a)", ""},
		{"create table c(p references v_content)",
			"create virtual table v using fts5(a, b unindexed, content='', contentless_unindexed=1)", ""},
	} {
		forVersions(t, 4, func(t *testing.T, f *fixture) {
			f.must(test.schema)
			version, err := model.QueryInt(f.Conn, "pragma schema_version")
			f.check(err)
			err = f.apply(f.request(test.sql)).Err
			if f.State.Execution.Version == 4 {
				if !strings.Contains(fmt.Sprint(err), cmp.Or(test.errorOf4, "<nil>")) {
					t.Errorf("%s: %v, want %q", test.sql, err, test.errorOf4)
				}
				return
			}
			if !isObstacle(err) || f.doubts != 0 {
				t.Fatalf("%s: %v after %d doubts", test.sql, err, f.doubts)
			}
			f.expect("pragma schema_version", version)

			committed := f.State
			f.check(errors.Join(f.Begin(), f.BeginSteps(0, model.SessionValues{ForeignKeys: true})))
			_, err = f.ReplayStatement(&sqlpb.Statement{Sql: test.sql}, nil)
			if _, ends := errors.AsType[*FatalError](err); !ends || !isObstacle(err) || !f.Conn.ForeignKeys() {
				t.Errorf("%s in a transaction: %v, foreign keys %t", test.sql, err, f.Conn.ForeignKeys())
			}
			f.check(f.RollBack(&committed))
		})
	}
}

func TestNoObstacle(t *testing.T) {
	t.Parallel()
	const content = "create table v_content(a unique); create table c(p references v_content(a));"
	for _, schema := range []string{
		createFullText + "create index i on v_content(c0 collate nocase desc, id); create index j on v_data(id)",
		createFullText + "create table v_node(a); create unique index i on v_node(a)",
		createFullText + "create temp table c(p references v_data); select 1",
		content + "create virtual table v using fts5(a, content=v_content); create unique index i on v_content(a + 1)",
		content + "create virtual table w using fts5(a, CONT = '', contentless=1); alter table w rename to v",
		"create table v_docsize(a); create unique index i on v_docsize(a);" +
			"create virtual table v using fts5(a, columnsize='0')",
	} {
		f := newFixture(t, model.NewestVersion)
		f.must(schema)
		f.must("insert into v(rowid, a) values (1, 'x'), (2, 'x'); insert into v(v, rank) values ('pgsz', 64)")
		f.expect("select count(*) from v('x')", 2)
	}
}

func TestExistingObstacle(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ obstacle, write, drop string }{
		{"create unique index i on v_content(c0)", "insert into w values (1), (1)", "drop index i"},
		{"create index i on v_data(block)", "insert into w(w, rank) values ('pgsz', 64)", "drop index i"},
		{"alter table c add p references v_docsize(sz)", "insert into w values (1)", "drop table d"},
		{"alter table c add p references v_docsize(sz)", "insert into w values (1)", "alter table d drop p"},
	} {
		f := newFixture(t, model.NewestVersion)
		f.restart(createFullText + "create table c(a);" + test.obstacle)
		f.must(`create virtual table if not exists v using fts5(a); create virtual table g using fts5(a);
			create index plain on v_content(c0); alter table c add b; alter table c rename to d;
			alter table v rename to w`)
		err := f.apply(f.request("create unique index further on w_content(c0)")).Err
		if !isObstacle(err) || !strings.Contains(err.Error(), `"further"`) {
			t.Errorf("a further one after %s: %v", test.obstacle, err)
		}
		if f.apply(f.request(test.write)).Err == nil {
			t.Errorf("%s does not make the write fail", test.obstacle)
		}
		f.must(test.drop)
		f.must(test.write, "insert into w(w) values ('integrity-check')")
	}
}

// FTS5 writes sizes with REPLACE, so a unique index removes those of other rows without an error.
func TestRebuildAfterObstacle(t *testing.T) {
	t.Parallel()
	const intact = "select count(*) from pragma_integrity_check where integrity_check = 'ok'"
	f := newFixture(t, model.NewestVersion)
	f.restart(createFullText + "create unique index i on v_docsize(sz); insert into v values (1), (2)")
	f.expect(intact, 0)
	f.must("drop index i; insert into v(v) values ('rebuild')")
	f.expect(intact, 1)
}
