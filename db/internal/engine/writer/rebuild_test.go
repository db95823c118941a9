package writer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const blog = `create table User(id integer primary key, name, boss references user on delete cascade);
	create table post(id integer primary key, "the ""user" references USER on delete cascade);
	insert into user values(1, 'a', null), (2, 'b', 1); insert into post values(1, 1), (2, 2);`

// Up to version 10, the DROP TABLE of a rebuild keeps the posts or fails, also after a restart. Any other one
// deletes them, as in SQLite.
func TestRebuildGuard(t *testing.T) {
	t.Parallel()
	const drop = "; drop table if exists main.user"
	same := func(name string) string { return "create table " + name + " as select * from user;" }
	changed := func(name string) string {
		return "create table " + name + " as select id, upper(name) name from user;"
	}
	for name, test := range map[string]struct {
		earlier, last string
		isRebuild     bool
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
		"no referring rows": {same("new_user") + "delete from post", drop, false},
		"DELETE first":      {same("new_user"), "delete from user" + drop, false},
		"virtual table":     {"create virtual table x using fts5(id, name); insert into x values(1, 'a')", drop, false},
		"all ids in a child": {`create table admin(id references user on delete cascade);
			insert into admin values(1), (2)`, drop, false},
	} {
		t.Run(name, func(t *testing.T) {
			forVersionsUpTo(t, 4, lastGuessing, func(t *testing.T, f *fixture) {
				f.must(blog + test.earlier)
				f.restart("select 1")
				err := f.apply(f.request(test.last)).Err
				if !test.isRebuild || f.State.Execution.Version == 4 {
					f.check(err)
					f.expect(`select count("the ""user") from post`, 0)
					return
				}
				if isAlone := strings.LastIndex(test.last, ";") <= 0; isAlone && f.Follows(model.KeptReferences) {
					f.check(err)
					f.expect("select count(*) from post", 2)
					return
				}
				if err == nil || isRefusal(err) == f.Follows(model.KeptReferences) ||
					!strings.Contains(err.Error(), "PRAGMA foreign_keys=") {
					t.Fatalf("got %v, want an error with its remedy", err)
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
			if err := f.apply(f.request("select 1; drop table p")).Err; (err != nil) != refused {
				t.Errorf("with the row %s: %v", row, err)
			}
			f.expect("select x from c", 1)
		})
	}
}

// A rebuild has the result that SQLite has without foreign keys. It fails whole if SQLite then finds more violations.
func TestRebuildSameAsSQLite(t *testing.T) {
	t.Parallel()
	const replace = "; drop table p; alter table new_p rename to p;"
	into := func(columns, query string) string {
		return "create table new_p(" + columns + "); insert into new_p " + query
	}
	whole := into("id text collate nocase primary key, n", "select * from p")
	for name, migration := range map[string]string{
		"whole":            whole + replace,
		"twice":            whole + replace + whole + replace,
		"deferred":         "pragma defer_foreign_keys=on;" + whole + replace + "pragma defer_foreign_keys=off",
		"restored default": "pragma foreign_keys=off; pragma foreign_keys=on;" + whole + replace,
		"without a parent": whole + " where id <> '1'" + replace,
		"without another":  whole + " where id <> 'unused'" + replace,
		"parent returns":   whole + " where id <> '1'" + replace + "insert into p values(1, 0)",
		"renamed key":      into("k text collate nocase primary key, n", "select * from p") + replace,
		"other collation":  into("id text primary key, n", "select * from p") + replace,
		"other affinity":   into("id blob collate nocase primary key, n", "select * from p") + replace,
		"no new name":      whole + "; drop table p",
		"teardown":         whole + "; drop table p; drop table c; drop table g",
		"filled again, then converted": `create temp table saved as select * from p; drop table p;
			create table p(id text collate nocase primary key, n); insert into p select * from saved;
			drop table saved; create table x(id text collate nocase primary key, n); insert into x select id, -n from p;
			drop table p; alter table x rename to p`,
	} {
		for _, action := range []string{
			"cascade", "set null", "restrict", "no action", "no action deferrable initially deferred",
		} {
			t.Run(name+"/"+action, func(t *testing.T) {
				schema := `pragma foreign_keys=off; create table p(id text collate nocase primary key, n);
					create table c(id integer primary key, p int references p on delete ` + action + `);
					create table g(c references c on delete cascade);
					insert into p values(1, 1), ('a', 2), ('unused', 3); insert into g values(1);
					insert into c(p) values(1), ('A'), (null), ('an old orphan');`
				f := newFixture(t, model.NewestVersion)
				f.must(schema)
				err := f.apply(f.request(migration)).Err
				file := plainFile(f, schema+"begin;"+migration)
				violations, failed := model.QueryInt(file, "select count(*) from pragma_foreign_key_check")
				f.check(failed)
				if violations <= 1 {
					f.check(err)
				} else if _, code := model.Codes(err); code == model.CodeForeignKey {
					f.check(file.Exec("rollback"))
				} else {
					t.Fatalf("got %v, want a violation", err)
				}
				if got, want := contentOf(f, f.Conn), contentOf(f, file); !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		}
	}
}

// plainFile returns a connection with SQLite's defaults that has executed a text.
func plainFile(f *fixture, text string) *sqlite.Conn {
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	f.check(err)
	f.t.Cleanup(func() { f.check(conn.Close()) })
	f.check(conn.Exec(text))
	return conn
}

// contentOf returns the names and the values of the tables of users.
func contentOf(f *fixture, conn *sqlite.Conn) (content []string) {
	add := func(row *sqlite.Stmt) error {
		for i := range row.ColumnCount() {
			content = append(content, row.ColumnText(i))
		}
		return nil
	}
	f.check(model.Query(conn, "select name from sqlite_schema where type = 'table' and name > 'a' order by 1", add))
	for _, table := range content {
		f.check(model.Query(conn, "select * from main."+table, add))
	}
	return content
}

// From version 7 on, the name of a copy suffices. Only version 8 also needs a row, a key, or a common column.
func TestNamedCopy(t *testing.T) {
	t.Parallel()
	for definition, posts := range map[string]map[uint32]int64{
		"(mail)":             {5: 0, 6: 0, 7: 2, 8: 0, 9: 2},
		"as select 'x' mail": {6: 0, 7: 2, 8: 2},
		"(name, a, b)":       {6: 0, 7: 2, 8: 2},
		"as select 'x' a, id b from user where id = 40":  {6: 0, 7: 2, 8: 2},
		"as select -id a, name b from user where id = 2": {6: 0, 7: 2, 8: 2},
		"(k integer primary key, a)":                     {6: 0, 7: 2, 8: 2},
		"(k primary key, up references user)":            {6: 0, 7: 2, 8: 2},
		"(k unique)":                                     {6: 0, 7: 2, 8: 2},
		"(k primary key references User)":                {6: 0, 7: 2, 8: 0, 9: 2},
		"as select -id a from user":                      {6: 2, 7: 2, 8: 2},
	} {
		for version, want := range posts {
			t.Run(fmt.Sprint(definition, "/", version), func(t *testing.T) {
				f := newFixture(t, version)
				f.must(blog+`with n(i) as (select 3 union select i + 1 from n where i < 40)
					insert into user(id) select i from n`, "create table new_user "+definition)
				f.must("drop table user")
				f.expect("select count(*) from post", want)
			})
		}
	}
}

// Only a session that has asked for foreign keys gets their actions beside a copy.
func TestRequestForKeys(t *testing.T) {
	t.Parallel()
	for values, posts := range map[string]int64{ // the first value is the default
		"on on": 0, "on off on": 2, "on off off on on": 2, "on on off on": 0, "off on": 0, "off off on": 0,
	} {
		t.Run(values, func(t *testing.T) {
			f := newFixture(t, lastGuessing)
			f.check(f.set(model.SettingForeignKeys, strings.Fields(values)[0]))
			f.must(blog + "create table new_user(id primary key); insert into new_user select id from user")
			var texts []string
			for _, value := range strings.Fields(values)[1:] {
				texts = append(texts, "pragma foreign_keys="+value)
			}
			session := f.must(texts...).Session
			drop := f.request("drop table user")
			drop.SessionValues = session.Message()
			f.check(f.apply(drop).Err)
			f.expect("select count(*) from post", posts)
		})
	}
}

// The search for orphans counts as work, so that a large child makes the rebuild a long write.
func TestOrphansAreMetered(t *testing.T) {
	t.Parallel()
	f := newFixture(t, model.NewestVersion)
	f.must(blog + "create table new_user as select * from user")
	f.must("insert into post select null, 1 from generate_series(1, 9000)")
	f.check(f.set(model.SettingLightSteps, 10_000))
	c := f.request("drop table user; alter table new_user rename to user")
	c.Budget = nil
	if err := f.apply(c).Err; !errors.Is(err, model.ErrHeavy) {
		t.Errorf("got %v", err)
	}
	f.expect("select count(*) from new_user", 2)
}

// The actions on a link table do not compile once its other parent is gone. The error names a remedy that works.
func TestRebuildOfTwoParents(t *testing.T) {
	t.Parallel()
	const rebuild = `alter table T rename to T_old; create table T(id primary key); insert into T select * from T_old;
		drop table T_old;`
	migration := strings.ReplaceAll(rebuild, "T", "a") + strings.ReplaceAll(rebuild, "T", "b")
	forVersionsUpTo(t, 7, lastGuessing, func(t *testing.T, f *fixture) {
		f.must(`create table a(id primary key); create table b(id primary key);
			create table link(a references a on delete cascade, b references b on delete cascade)`)
		got := fmt.Sprint(f.apply(f.request(migration)).Err)
		if !strings.HasPrefix(got, "no such table: main.a_old") ||
			strings.Contains(got, "foreign_keys=off") != f.Follows(model.NarrowedRebuilds) {
			t.Errorf("got %s", got)
		}
		f.must("pragma foreign_keys=off;"+migration, "create view v as select 1")
		if err := f.apply(f.request("drop table v")).Err; err == nil || strings.Contains(err.Error(), "foreign") {
			t.Errorf("the drop of a view returns %v", err)
		}
	})
}
