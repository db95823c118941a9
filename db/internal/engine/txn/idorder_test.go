package txn_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// runAll executes the statements of a text up to the first error.
func (d *database) runAll(x *txn.Transaction, text string) error {
	for text != "" {
		r, rest, err := x.Run(d.t.Context(), txn.StepOptions{}, text, new(model.Arguments))
		if err != nil {
			return err
		}
		if r.Rows != nil {
			d.check(r.Rows.Close())
		}
		text = rest
	}
	return nil
}

// A transaction that was overtaken has a conflict if it can see that, wherever the other commit falls.
func TestOvertakenIDs(t *testing.T) {
	const schema = `create table o(id integer primary key %s, name unique, kind); create index by_kind on o(kind);
		create table line(o references o); create table hidden(a);
		create table own(id integer primary key autoincrement);
		create view newest as select max(id) from o; create table fires(a); create virtual table words using fts5(a);
		create trigger fired after insert on fires begin insert into other select * from newest; end`
	const insert = "insert into o(name, kind) values('own', 1)"
	for _, key := range []string{"", "autoincrement"} {
		d := open(t, model.NewestVersion)
		d.script(fmt.Sprintf(schema, key))
		for _, test := range []struct {
			first, then          string
			ordersIDs, conflicts bool
		}{
			{insert, "select max(id) from o", false, true},
			{insert, "select name from o order by id desc limit 1", false, true},
			{insert, "select name from o order by -id limit 1", false, true},
			{insert, "select max(id) from o where kind = 1", false, true},
			{insert, "select group_concat(name) from o", false, true},
			{insert, "select exists(select 1 from o where id > last_insert_rowid())", false, true},
			{insert, "select 1 from o where kind = 1 or name = 'x'", false, true},
			{insert, "select * from newest", false, true},
			{insert, "select max(rowid) from words", false, true},
			{insert, "insert into line values((select max(id) from o))", false, true},
			{insert, "insert into fires values(1)", false, true},
			{insert, "update o set kind = 2 where id = (select max(id) from o)", false, true},
			{insert, "insert into own select seq from sqlite_sequence where name = 'o'", false, key != ""},
			{"insert into other select max(id) + 1 from o;" + insert, "select 1", false, true},
			{"insert into o(kind) values((select max(id) from o))", "select 1", false, true},
			{insert, "create table fresh(a); select max(id) from o", false, true},
			{insert, "select 1", true, true},
			{"insert into hidden values(1)", "select max(rowid) from hidden", false, true},

			{"insert into hidden values(1)", "select 1", true, false},
			{"select 1 from o where kind = 7;" + insert, "select 1", false, false},
			{insert, "select * from o where id = last_insert_rowid() order by id limit 1", false, false},
			{insert, "select * from o where name = 'own'", false, false},
			{insert, "select * from o where id in (1, 2, 3)", false, false},
			{insert, "update o set kind = 2 where id = last_insert_rowid() returning *", false, false},
			{insert, "select * from other", false, false},
			{insert, "insert into words values('a')", false, false},
			{insert + ", ('second', 1) returning id; insert into line values(null)", "select 1", false, false},
		} {
			for variant := range 4 {
				before, after := test.first, test.then
				if variant%2 == 1 && !strings.HasPrefix(after, "create") { // nothing overtakes it after that
					before, after = before+";"+after, ""
				}
				d.script("delete from line; delete from o; delete from hidden; delete from sqlite_sequence")
				if test.ordersIDs { // in another schema, the table is not contended
					d.script("create table brief(a); drop table brief")
				}
				x := d.begin(true, model.SessionValues{})
				x.SetRequest(txn.Request{Provisional: variant >= 2})
				if test.ordersIDs {
					x.OrderIDs()
				}
				d.check(d.runAll(x, before))
				d.script(`insert into o values(9, 'other', 1); insert into hidden(rowid) values(9);
					insert into line(rowid) values(9)`)
				err := d.runAll(x, after)
				// A client does not get the row of another one even as a provisional result.
				if err == nil && !(test.conflicts && strings.Contains(after, " from ")) {
					_, err = x.Finish(t.Context())
				}
				if errors.Is(err, txn.ErrConflict) != test.conflicts || err != nil && !test.conflicts {
					t.Errorf("%q, variant %d of %+v: got %v", key, variant, test, err)
				}
				x.Kill(errors.New("the test has ended"))
			}
		}
	}
}

// Other inserts would skip a reserved id, and violate a constraint that SQLite's next id meets.
func TestCheckedIDsAreNotReserved(t *testing.T) {
	d := open(t, model.NewestVersion)
	for columns, reserves := range map[string]bool{
		"id integer primary key check(id = 1), a":            false,
		`id integer primary key, a, CHECK ((a) or "ID" < 3)`: false,
		"a check(rowid = 1)":                                 false,
		"a check((a) > 0), id integer, primary key(id)":      true,
	} {
		d.script("drop table if exists one; create table one(" + columns + ")")
		x := d.begin(true, model.SessionValues{})
		d.check(d.runAll(x, "insert into one(a) values(1)"))
		if got := d.Reservations(); (len(got) > 0) != reserves {
			t.Errorf("%s: got the reservations %v", columns, got)
		}
		x.Kill(errors.New("the test has ended"))
	}
}

// An ordered id survives deletions, but is committed only as the largest of its table, so that polling finds its row.
func TestOrderedIDAfterDeletion(t *testing.T) {
	const insert, deleteNewest = "insert into job(v) values('other');", "delete from job where id = 3;"
	for _, version := range []uint32{8, 9} {
		d := open(t, version)
		for _, test := range []struct {
			key, other string
			commits    bool
		}{
			{"", deleteNewest, version > 8},
			{"", "delete from job", version > 8},
			{"", "delete from job;" + insert, version > 8},
			{"", deleteNewest + insert, true},
			{"", deleteNewest + insert + insert, false},
			{"", insert + insert + "delete from job where id < 5", false},
			{"autoincrement", deleteNewest, true},
			{"autoincrement", insert + "delete from job", false},
		} {
			d.script("drop table if exists job; create table job(id integer primary key " + test.key + ", v);" +
				strings.Repeat(insert, 3))
			produce := func() *txn.Transaction {
				x := d.begin(true, model.SessionValues{})
				x.OrderIDs()
				d.check(d.runAll(x, "insert into job(v) values('own')"))
				return x
			}
			x := produce()
			d.script(test.other)
			steps, err := x.Finish(t.Context())
			if (err == nil) != test.commits || err != nil && !errors.Is(err, txn.ErrConflict) {
				t.Fatalf("version %d, %+v: got %v", version, test, err)
			}
			if !test.commits {
				continue
			}
			d.apply(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
			next := produce()
			if next.KeepsLock() {
				t.Errorf("version %d, %+v: the next producer keeps the lock", version, test)
			}
			d.expect(next, 0, "select group_concat(id || v) = '4own,5own' from job where id > 3", 1)
			next.Kill(errors.New("the test has ended"))
		}
	}
}

// A gap is a conflict exactly if a query could see it. The checks and actions of foreign keys cannot.
func TestWhoSeesGaps(t *testing.T) {
	const (
		audit   = "create trigger audit after insert on note begin insert into other values(1); end"
		cascade = "create table part(job references job on delete cascade)"
		fired   = "create trigger fired after insert on note begin %s; end"
		note    = "insert into note values(1, 4)"
		owned   = `create table owner(id primary key); alter table job add owner references owner on delete cascade;
			create index owners on job(owner); insert into owner values(1); update job set owner = 1 where id = 1`
		counted = "create trigger counted after delete on job begin insert into other select count(*) from job; end"
	)
	for _, c := range []struct {
		schema, write string
		conflicts     bool
	}{
		{cascade, "delete from job where id = 1", false},
		{cascade, "delete from job where v = 'done'", false},
		{owned, "delete from owner", false},
		{owned + ";" + counted, "delete from owner", true},
		{audit, note, false},
		{fmt.Sprintf(fired, "insert into note values(2, 4)"), note, false},
		{"create table tag(note references note on delete cascade)", note + "; delete from note", false},
		{fmt.Sprintf(fired, "insert into other select count(*) from job"), note, true},
		{fmt.Sprintf(fired, "insert into note values(2, (select id from job where id = 3))"), note, true},
		{fmt.Sprintf(fired, "insert into other values(3 in ids)"), note, true},
		{audit, "insert into other values(3 in ids)", true},
		{audit, note + "; update note set id = 2 + job.id from job where job.id = 2", true},
	} {
		d, v := open(t, model.NewestVersion), model.SessionValues{ForeignKeys: true}
		d.script(`create table job(id integer primary key, v); insert into job(v) values('done'), (2), (3);
			create table note(id primary key, job references job); create view ids as select id from job;` + c.schema)
		x := d.begin(true, v)
		x.OrderIDs()
		d.check(d.runAll(x, "insert into job(v) values('own');"+c.write))
		d.script("delete from job where id = 3")
		_, err := x.Finish(t.Context())
		if errors.Is(err, txn.ErrConflict) != c.conflicts || (err != nil && !c.conflicts) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// An insert on a view can reserve ids after Kill has released those of its transaction.
func TestKillOnViewReleasesIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const schema = "create table post(id integer primary key, by); create table other(n)"
		l := newLeader(t, model.NewestVersion, schema, 1)
		txn.SetViewAfter(l.Manager, 0)
		c := l.begin(concurrent)
		c.run("insert into other values(1)", request{})
		l.checkpoint() // so that the insert begins with a rebase
		l.AtExecution(func() { c.MarkEnded(errKilled) })
		c.SetRequest(txn.Request{})
		_, _, err := c.Run(t.Context(), txn.StepOptions{}, "insert into post(by) values('A')", new(model.Arguments))
		if !errors.Is(err, errKilled) {
			t.Errorf("got %v", err)
		}
		l.finish() // it checks that no ids remain reserved
	})
}
