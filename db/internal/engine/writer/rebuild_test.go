package writer

import (
	"strings"
	"testing"
)

const blog = `create table User(id integer primary key, name, boss references user on delete cascade);
	create table post(id integer primary key, "the ""user" references USER on delete cascade);
	insert into user values(1, 'a', null), (2, 'b', 1); insert into post values(1, 1), (2, 2);`

// The DROP TABLE of a rebuild is refused, also after a restart. Any other one deletes the posts, as in SQLite.
func TestRebuildGuard(t *testing.T) {
	t.Parallel()
	const drop = "; drop table if exists main.user"
	same := func(name string) string { return "create table " + name + " as select * from user;" }
	changed := func(name string) string {
		return "create table " + name + " as select id, upper(name) name from user;"
	}
	for name, test := range map[string]struct {
		earlier, last string
		refused       bool
	}{
		"Drizzle":           {changed("__new_user"), drop, true},
		"Prisma":            {changed("new_User"), "pragma defer_foreign_keys=on" + drop, true},
		"Alembic":           {changed("_alembic_tmp_user"), drop, true},
		"gorm":              {changed("user__temp"), drop, true},
		"tmp":               {changed("tmp"), drop, true},
		"any name":          {same("x"), drop, true},
		"fewer rows":        {same("x") + "delete from x where id = 1", drop, true},
		"other types":       {"create table x(id text, name, more); insert into x select * from user", drop, true},
		"only the key":      {"create table x as select id from user", drop, true},
		"renamed columns":   {"create table user_new as select id a, name b from user", drop, true},
		"one transaction":   {"", changed("x") + drop, true},
		"all names are new": {"", "create table x as select id a, name b, 0 c from user" + drop, true},
		"temporary copy":    {"", changed("temp.x") + drop, true},
		"rename, then copy": {"alter table user rename to _user_old; create table user(id)", "drop table _user_old", true},
		"the copy refers": {`update post set "the ""user" = null; create table x(id, name, boss references user
			on delete set null); insert into x select * from user`, drop, true},

		"keys requested":    {same("new_user"), "pragma foreign_keys=on" + drop, false},
		"plain":             {"", drop, false},
		"similar table":     {changed("user_group"), drop, false},
		"empty table":       {"create table x(id, name, boss)", drop, false},
		"new empty table":   {"", "create table x(id, name, boss)" + drop, false},
		"new other table":   {"", "create table x(k); insert into x values(1), (2)" + drop, false},
		"outdated backup":   {same("user_backup") + "update user set name = 'c' where id = 2", drop, false},
		"unrelated new_":    {"create table new_user(mail)", drop, false},
		"no referring rows": {same("new_user") + "delete from post", drop, false},
		"DELETE first":      {same("new_user"), "delete from user" + drop, false},
		"virtual table":     {"create virtual table x using fts5(id, name); insert into x values(1, 'a')", drop, false},
		"all ids in a child": {`create table admin(id references user on delete cascade);
			insert into admin values(1), (2)`, drop, false},
	} {
		t.Run(name, func(t *testing.T) {
			forVersions(t, 4, func(t *testing.T, f *fixture) {
				f.must(blog + test.earlier)
				f.restart("select 1")
				err := f.apply(f.request(test.last)).Err
				if !test.refused || f.State.Execution.Version == 4 {
					f.check(err)
					f.expect(`select count("the ""user") from post`, 0)
					return
				}
				if !isRefusal(err) || !strings.Contains(err.Error(), "PRAGMA foreign_keys=off") {
					t.Fatalf("got %v, want a refusal with its remedy", err)
				}
				f.must("pragma foreign_keys=off;" + test.last)
				f.expect("select count(*) from post", 2)
			})
		})
	}
}

// A row refers to a parent only if no column of its key is NULL.
func TestRebuildWithCompositeKey(t *testing.T) {
	t.Parallel()
	for row, refused := range map[string]bool{"1, 2": true, "1, null": false} {
		forVersions(t, 5, func(t *testing.T, f *fixture) {
			f.must(`create table p(a, b, primary key(b, a)) without rowid; insert into p values(1, 2);
				create table c(x, y, foreign key(x, y) references p(a, b) on delete set null);
				create table q as select * from p; insert into c values(` + row + ")")
			if err := f.apply(f.request("drop table p")).Err; isRefusal(err) != refused || !refused && err != nil {
				t.Errorf("with the row %s: %v", row, err)
			}
			f.expect("select x from c", 1)
		})
	}
}
