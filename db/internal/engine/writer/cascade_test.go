package writer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Only a rebuild that loses rows fails. Any other transaction, and every one of version 6, has SQLite's result.
func TestCascades(t *testing.T) {
	t.Parallel()
	const (
		schema = `create table p(id integer primary key, n); create table c(p references p on delete cascade);
			insert into p values (1, 'a'), (2, 'b'); insert into c values (1), (2);`
		other    = "create table x(k integer primary key, l, m);"
		copied   = other + "insert into x select id, upper(n), 0 from p;"
		seeded   = other + "insert into x values (1, 2, 3);"
		replace  = "drop table p; alter table x rename to p;"
		again    = "drop table p; create table p(id integer primary key);"
		refill   = again + "insert into p select k from x;"
		asked    = "pragma foreign_keys=on;"
		saved    = "create temp table b as select * from c;"
		moved    = "create table y(p references p); insert into y select * from c; drop table c;"
		counted  = other + "insert into x select id, n, (select count(*) from c where p = id) from p;"
		oneChild = "insert into c select rowid from p limit 1"
		// Version 7 has the opposite outcome in the cases with this prefix.
		narrowed = "narrowed: "
		// So have the versions 7 and 8 with this one.
		widened  = "widened: "
		newNames = copied + "drop table p; create table y(p references x on delete cascade);"
		moveRows = "insert into y select * from c; drop table c;"
	)
	for name, test := range map[string]struct {
		earlier, last string
		loses         bool
	}{
		"renamed copy":       {"", copied + replace, true},
		"requested keys":     {"", asked + copied + replace, true},
		"earlier copy":       {copied, asked + replace, true},
		"through the client": {"", seeded + replace, true},
		"filled again": {other,
			"with s as (select * from c, (main.P)) replace into x(k) select id from s;" + refill, true},
		"through a view": {"create view v as select id k from p",
			"create table x as select * from v;" + refill, true},
		"earlier backup": {"create table b as select * from p",
			asked + again + "insert into p select id from b", true},
		"temporary twin": {"", asked + `create temp table p as select * from main.p; drop table main.p;
			create table main.p(id primary key, n); insert into main.p select * from p`, true},
		"child rebuilt later": {"", copied + replace + `create table y as select * from c; drop table c;
			alter table y rename to c`, true},
		"one new child":    {"", copied + replace + "insert into c values (1)", true},
		"some deleted":     {"", copied + replace + "delete from c where p = 1", true},
		"renamed further":  {"", copied + replace + "alter table p rename to q", true},
		"converted backup": {copied, refill, true},
		"copy keeps its name": {"", copied + `drop table p; create table y(p references x);
			insert into y select * from c; drop table c; alter table y rename to c`, true},

		"new rows":        {"", again + "insert into p values (1)", false},
		"archived":        {"", copied + again + "insert into p values (1)", false},
		"imported":        {"", asked + seeded + replace, false},
		"column named so": {"", asked + other + "insert into x select p, p, p from c order by 1, p;" + replace, false},
		"empty successor": {other, replace, false},
		"DELETE first":    {"", copied + "delete from p;" + replace, false},
		"written again":   {"", copied + replace + "insert into c values (1), (2)", false},
		"child emptied":   {"", copied + replace + "delete from c; insert into c values (1)", false},
		"restored in part": {"", "create temp table b as select * from c;" + copied + replace +
			"insert into c select * from b where p = 1", false},
		"merged into another parent": {other + "alter table c add x references x",
			"insert into x select id, n, 0 from p; drop table p", false},
		"child dropped": {"", copied + replace + "drop table c", false},
		"child reset":   {"", copied + replace + "drop table c; create table c(p)", false},

		narrowed + "child moved":                 {"", copied + replace + moved, true},
		narrowed + "child moved, requested keys": {"", asked + copied + replace + moved, true},
		narrowed + "child counted and moved":     {"", counted + replace + moved, true},
		narrowed + "child moved through a view": {"create view v as select * from c",
			copied + replace + "create table y as select * from v; drop table c", true},
		narrowed + "child merged": {"create table y(q); insert into y values (7), (8), (9)",
			copied + replace + "update c set p = p; insert into y select * from c; drop table c", true},
		narrowed + "child deduplicated": {"", copied + replace + saved +
			"delete from c; insert into c select distinct * from b", true},
		narrowed + "child folded in too late": {"", copied + replace +
			"update p set m = (select count(*) from c); drop table c", true},
		narrowed + "successor as backup":  {"", counted + replace + oneChild, true},
		narrowed + "first copy as backup": {"", counted + refill + "insert into c select min(k) from x", true},
		"converted backup, new child":     {copied, refill + oneChild, true},
		"backup with new keys":            {other + "insert into x select -id, n, 0 from p", refill, true},

		narrowed + "reload":               {other + "insert into x values (7, 8, 9)", refill + "insert into c select k from x", false},
		narrowed + "reload with old keys": {seeded, refill + "insert into c select k from x", false},
		"reload without children":         {copied, refill + "insert into c select k from x where 0", true},
		"literal backup, new child": {"create table x as select id k, n l from p",
			refill + "insert into c select min(k) from x", true},
		"rearranged backup, new child": {"create table x as select n l, 0 m, id k from p where id > 1",
			refill + "insert into c select min(k) from x", true},
		narrowed + "reload with other values": {"create table x(k, l); insert into x values (1, 'a'), (2, 'c')",
			refill + "insert into c select min(k) from x", false},
		"backup as JSON": {"create table x as select json_array(id) doc from p",
			again + "insert into p select doc ->> 0 from x", true},

		widened + "both moved":                 {"", newNames + moveRows, true},
		widened + "both moved, requested keys": {"", asked + newNames + moveRows, true},
		widened + "both moved, late backup": {"", newNames + saved +
			"drop table c; insert into y select * from b", true},
		"both moved in time":      {"", copied + "create table y(p references x);" + moveRows + "drop table p", false},
		"both moved and restored": {"", saved + newNames + "insert into y select * from b;" + moveRows, false},
		"both moved, no rows":     {"", newNames + "drop table c", false},
		"both moved after DELETE": {"", strings.Replace(newNames, "drop", "delete from p; drop", 1) + moveRows, false},
		"child moved to another parent": {"", seeded + "drop table p; create table y(p references x);" +
			moveRows, false},

		"child folded in": {"", counted + refill + "drop table c", false},
		"child copied in time": {"", "create table y as select * from c;" + copied + replace +
			"drop table c", false},
		"restored, then moved": {"", saved + copied + replace +
			"insert into c select * from b limit 1;" + moved, false},
		"written, then moved":  {"", copied + replace + "insert into c values (1), (2);" + moved, false},
		"emptied, then moved":  {"", copied + replace + "delete from c; insert into c values (1);" + moved, false},
		"emptied and restored": {"", saved + copied + replace + "delete from c; insert into c select * from b", false},
		"late copy discarded":  {"", copied + replace + moved + "drop table y", false},
		"view of the child":    {"", copied + replace + "create view v as select * from c; delete from c", false},
		"counted and restored": {"", saved + copied + replace + `create table log as select count(*) from c;
			delete from c; insert into c select * from b`, false},
		"backup joins the parent": {"", "create table b as select c.* from c join p on p = id;" + copied + replace +
			"insert into c select * from b limit 1", false},
	} {
		t.Run(name, func(t *testing.T) {
			forVersionsUpTo(t, 6, lastGuessing, func(t *testing.T, f *fixture) {
				f.must(schema + test.earlier)
				file := plainFile(f, asked+schema+test.earlier)
				err := f.apply(f.request(test.last)).Err
				isReversed := strings.HasPrefix(name, narrowed) && !f.Follows(model.NarrowedRebuilds) ||
					strings.HasPrefix(name, widened) && !f.Follows(model.WidenedRebuilds)
				if test.loses == isReversed || !f.Follows(model.CheckedRebuilds) {
					f.check(err)
					f.check(file.Exec(test.last))
				} else if !strings.Contains(fmt.Sprint(err), `changed 2 referring rows of "c"`) {
					t.Errorf("got %v", err)
				}
				if got, want := contentOf(f, f.Conn), contentOf(f, file); !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

// A table whose own parent is missing is dropped with the actions of its children. Version 6 skips them.
func TestDropAfterLostParent(t *testing.T) {
	t.Parallel()
	forVersionsUpTo(t, 6, lastGuessing, func(t *testing.T, f *fixture) {
		f.must(`pragma foreign_keys=off; create table p(id primary key, g references gone);
			create table c(p references p on delete cascade);
			insert into p values (1, 1), (2, 1), (3, 1); insert into c values (1)`)
		f.must("drop table p")
		f.expect("select count(*) from c", map[bool]int64{false: 1}[f.Follows(model.CheckedRebuilds)])
	})
}

// Outside of a transaction, a rebuild that renames first leaves a child that accepts rows, or does not end.
func TestRenameFirst(t *testing.T) {
	t.Parallel()
	for name, succeeds := range map[string]bool{"p_old": true, "p_before": false} {
		f := newFixture(t, lastGuessing)
		f.must("create table p(id primary key, n); create table c(p references p)",
			"insert into p values (1, 1); insert into c values (1)")
		var err error
		for step := range strings.SplitSeq("alter table p rename to OLD; create table p(id primary key, n);"+
			"insert into p select * from OLD; drop table OLD", ";") {
			f.check(err)
			c := f.request(strings.Replace(step, "OLD", name, 1))
			c.SessionValues = model.SessionValues{ForeignKeys: true, LegacyAlterTable: true}.Message()
			err = f.apply(c).Err
		}
		if succeeds != (err == nil) {
			t.Errorf("%s: %v", name, err)
		}
		f.must("insert into c values (1)")
	}
}

// Orphans that SQLite would accept do not make a transaction with a rebuild fail.
func TestCensusAccepts(t *testing.T) {
	t.Parallel()
	for _, work := range []string{
		"alter table shop rename to store",
		"pragma foreign_keys=off; insert into sale values (8); pragma foreign_keys=on; insert into shop values (1)",
		"pragma defer_foreign_keys=on; insert into sale values (8); pragma defer_foreign_keys=off; delete from post",
	} {
		f := newFixture(t, model.NewestVersion)
		f.must(blog + `pragma foreign_keys=off; create table shop(id primary key); create table sale(s references shop);
			insert into sale values (7)`)
		f.must(`create table new_user(id primary key); insert into new_user select id from user; drop table user;
			alter table new_user rename to user`, work)
	}
}

// The usual rebuild does not read unrelated tables.
func TestRebuildBesideLargeTable(t *testing.T) {
	t.Parallel()
	const rows = 50000
	f := newFixture(t, model.NewestVersion)
	f.must(blog + fmt.Sprintf(`create table shop(id primary key); create table sale(s references shop);
		insert into shop values (1); insert into sale select 1 from generate_series(1, %d)`, rows))
	const rebuild = `create table new_user(id primary key); insert into new_user select id from user; drop table user;
		alter table new_user rename to user`
	if steps := f.must(rebuild, rebuild, "insert into shop values (2)").Steps; steps > rows {
		t.Errorf("it takes %d steps", steps)
	}
	f.expect("select count(*) from post", 2)
}

// A name with a version is one that a table keeps, so its references follow it.
func TestRenameToVersion(t *testing.T) {
	t.Parallel()
	forVersionsUpTo(t, 6, lastGuessing, func(t *testing.T, f *fixture) {
		f.must("create table p(id primary key); create table c(p references p); insert into p values (1)")
		f.must("pragma legacy_alter_table=on; alter table p rename to p_v2")
		f.must("insert into c values (1)")
	})
}

// A lineage accepts any text.
func FuzzLineage(f *testing.F) {
	for _, sql := range []string{
		"with s as (select 1) insert or fail into temp.t select * from (a join b), c", "alter table a rename to 'b'",
		"create temp view if not exists v as select ) from", "drop table", "with", `update "`,
	} {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		l := newLineage()
		l.add(sql, 1)
		for name, table := range l.main {
			if table.name() != name || !table.origins()[table] {
				t.Errorf("%q leads to %+v", name, table)
			}
		}
	})
}
