package writer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A script with a drop leaves what plain SQLite leaves with its defaults, or fails whole and names the way out.
func TestPlainDrops(t *testing.T) {
	t.Parallel()
	const (
		schema = `pragma foreign_keys=off; create table p(id integer primary key); insert into p values (1), (2);
			create table c(p references p on delete ACTION); insert into c values (1), (2);
			create table shop(id primary key); create table sale(s references shop deferrable initially deferred);
			create table city(id primary key); create table street(c references city); insert into street values (9);
			create virtual table f using fts5(a); insert into f values ('x');`
		again     = "create table p(id integer primary key);"
		temporary = `create temp table tp(id primary key); create temp table tc(p references tp on delete ACTION);
			insert into tp values (1); insert into tc values (1); drop table tp;`
		shadow = `pragma foreign_keys=off; create table note(f references f_content on delete ACTION);
			insert into note values (1); pragma foreign_keys=on;`
		aside     = "pragma legacy_alter_table=on; alter table p rename to any_name; pragma legacy_alter_table=off;"
		violation = "insert into sale values (7);"
		sold      = "insert into shop values (7);" + violation
		// Each of these is part of a remedy.
		lost, listed = "DELETE FROM", "foreign_key_check"
	)
	for name, test := range map[string]struct{ script, remedy string }{
		"alone":             {"drop table p", lost},
		"keys requested":    {"pragma foreign_keys=on; drop table p", lost},
		"keys off":          {"pragma foreign_keys=off; drop table p", ""},
		"parent first":      {"drop table p; drop table c", ""},
		"refilled":          {"drop table p;" + again + "insert into p values (1), (2), (3)", ""},
		"refilled in part":  {"drop table p;" + again + "insert into p values (1)", lost},
		"hides a violation": {"drop table p;" + again + violation + "insert into p values (1), (2)", listed},
		"hides a trigger's violation": {"create table log(x); create trigger t after insert on log begin " + violation +
			"end; drop table p;" + again + "insert into log values (1); insert into p values (1), (2)", listed},
		"hides a lost parent": {sold + "drop table p;" + again + "delete from shop; insert into p values (1), (2)", listed},
		"hides an action's violation": {sold + "create table town(id primary key); insert into town values (1);" +
			"alter table shop add town references town on delete cascade; update shop set town = 1; drop table p;" + again +
			"delete from town; insert into p values (1), (2)", listed},
		"hides it in a renamed table": {"drop table p;" + again + "alter table sale rename to deal;" +
			"insert into deal values (7); insert into p values (1), (2)", listed},
		"old orphan of a later table": {"drop table p;" + again + "insert into city values (1);" +
			"alter table street rename to road; insert into p values (1), (2)", ""},
		"temporary": {temporary + "create table kept as select * from tc", ""},
		"temporary refilled": {temporary + "create temp table tp(id primary key);" + violation +
			"insert into tp values (1)", listed},
		"child after parent": {"drop table p; insert into sale values (7); drop table c", listed},
		"old orphans vanish": {`pragma foreign_keys=off; create table log(p references p); insert into log values (8), (9);
			pragma foreign_keys=on; drop table p; drop table log`, lost},
		"violating child": {"insert into sale values (7); drop table sale", ""},
		"own parent": {"create table tree(id primary key, up references tree on delete ACTION);" +
			"insert into tree values (1, null), (2, 1); drop table tree", ""},
		"virtual":           {"drop table f", ""},
		"shadow table":      {shadow + "drop table f", listed},
		"moved aside":       {aside + again + "insert into p select * from any_name; drop table any_name", ""},
		"only moved aside":  {"delete from c;" + aside, "foreign_keys=on"},
		"child moved aside": {"pragma legacy_alter_table=on; alter table c rename to d", ""},
	} {
		for _, action := range []string{"cascade", "set null", "restrict", "no action"} {
			t.Run(name+"/"+action, func(t *testing.T) {
				schema := strings.ReplaceAll(schema, "ACTION", action)
				script := strings.ReplaceAll(test.script, "ACTION", action)
				f := newFixture(t, model.NewestVersion)
				f.must(schema)
				err, file := f.apply(f.request(script)).Err, plainFile(f, schema)
				if test.remedy == "" {
					f.check(err)
					f.check(file.Exec(script))
				} else if _, code := model.Codes(err); code != model.CodeForeignKey ||
					!strings.Contains(fmt.Sprint(err), test.remedy) {
					t.Errorf("got %v", err)
				}
				if got, want := contentOf(f, f.Conn), contentOf(f, file); !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		}
	}
}

// In a session that has turned foreign keys on, references follow a renamed table, as in SQLite.
func TestRenameWithRequestedKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t, model.NewestVersion)
	f.must("create table p(id primary key); create table c(p references p); insert into p values (1)")
	f.must("pragma foreign_keys=on; pragma legacy_alter_table=on; alter table p rename to p_old")
	f.must("insert into c values (1)")
}

// A drop reads no rows of tables that its transaction leaves alone.
func TestDropBesideLargeTable(t *testing.T) {
	t.Parallel()
	const rows = 50000
	f := newFixture(t, model.NewestVersion)
	f.must(fmt.Sprintf(`create table shop(id primary key); create table sale(s references shop);
		insert into shop values (1); insert into sale select 1 from generate_series(1, %d)`, rows))
	const (
		parent = "create table p(id primary key, s references shop); insert into p values (1, 1);"
		family = parent + "create table child(p references p); insert into child values (1);"
	)
	for _, script := range []string{
		`create table a(x); create temp table b(x); create virtual table c using fts5(x);
			drop table a; drop table b; drop table c; insert into shop values (2)`,
		family + "drop table p; drop table child",
		family + "drop table p;" + parent,
	} {
		if steps := f.must(script).Steps; steps > rows {
			t.Errorf("%s takes %d steps", script, steps)
		}
	}
}
