package writer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// permitQuotedStrings restores the default of the versions before StrictQuotes.
func (f *fixture) permitQuotedStrings() {
	if f.Follows(model.StrictQuotes) {
		f.check(f.set("sql.quoted_strings", "on"))
	}
}

// With quoted strings, a copy fails if SQLite would store the name of a column in it. Otherwise it has
// SQLite's result.
func TestCopiedNames(t *testing.T) {
	t.Parallel()
	const schema = `create table item(id, name); insert into item values(1, 'pen'); create table ids as select 1 id;
		create table t(id unique, title);`
	for _, statement := range []string{
		`insert into t("id", "title") select "id", "title" from item`,
		`INSERT INTO "main"."t" AS x SELECT DISTINCT id, "Title" AS y FROM item WHERE 1 ON CONFLICT DO NOTHING`,
		`replace into t(title) select coalesce("title", '') from item`,
		`insert or ignore into t select max(id, 1), cast(("title") as text) from item`,
		`with s as (select * from item) insert into t select id is not distinct from 1, "title" from s`,
		`insert into t with s(a, b) as (select * from item) select a, "title" collate nocase from s`,
		`insert into t select 2, 'x' union all select id, "title" from item`,
		`insert into t select ids.*, "title" from ids returning id, "title"`,
		`insert into t select "title", "name" from item`,
		`insert into t select "id", "none" from item where name <> "title"`,
		`insert into t select id, "title" || id from item`,
		`insert into t select id, "title" is null from item`,
		`insert into t select "id", "title" from (select id, name title from item)`,
	} {
		t.Run(statement, func(t *testing.T) {
			forVersions(t, 5, func(t *testing.T, f *fixture) {
				f.permitQuotedStrings()
				f.must(schema)
				file := plainFile(f, schema+statement)
				wrong, err := model.QueryInt(file, "select count(*) from t where title like 'title'")
				f.check(err)
				if wrong == 0 || !f.Follows(model.CopiedColumns) {
					f.must(statement)
					if got, want := contentOf(f, f.Conn), contentOf(f, file); !slices.Equal(got, want) {
						t.Errorf("got %q, want %q", got, want)
					}
					return
				}
				for range 2 { // the statement is not cached
					if err := f.apply(f.request(statement)).Err; !strings.Contains(fmt.Sprint(err), "no such column") {
						t.Errorf("got %v", err)
					}
				}
			})
		})
	}
}

// Without a source, a name in double quotes can only be meant as a text.
func TestQuotedTextsWithoutSource(t *testing.T) {
	t.Parallel()
	f := newFixture(t, model.NewestVersion)
	f.permitQuotedStrings()
	f.must(`create table t(a); insert into t select "a" where not exists (select 1 from t); insert into t values("a")`)
	f.expect("select count(*) from t where a = 'a'", 2)
}

// A new database replays old migrations on empty tables.
func TestCopiedNamesWithoutRows(t *testing.T) {
	t.Parallel()
	forVersions(t, 5, func(t *testing.T, f *fixture) {
		f.permitQuotedStrings()
		f.must("create table old(id); create table t(id, slug)")
		err := f.apply(f.request(`insert into t select "id", "slug" from old`)).Err
		if (err != nil) != (f.State.Execution.Version == 6) {
			t.Errorf("got %v", err)
		}
	})
}
