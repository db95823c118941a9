package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// The effect of an entry on virtual tables does not depend on their state in memory. The rows are the same on a replica
// that was not restarted, on one that was restarted before each entry, and on one that rolled back a transaction before
// each entry.
func TestVirtualTablesAreThoseOfARestart(t *testing.T) {
	t.Parallel()
	const rank = "insert into f(f, rank) values('rank', 'bm25(0.01, 100.0)')"
	const best = "insert into r select rowid from f where f match 'apple' order by rank limit 1"
	const fruit = "insert into f(rowid, a, b) values(1, 'apple apple apple', 'x'), (2, 'y', 'apple apple apple'), (3, 'pear', 'plum')"
	const undo = "; insert into absent values(1)"
	const rectangles = `insert into x with recursive n(i) as (select 1 union all select i + 1 from n where i < 120) select i, i, i + 1 from n;
		insert into r with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select i * 7919 % 3001 from n`
	const near = "insert into chosen select r.a from r join x on x.id = r.a limit 5"
	for name, entries := range map[string][]string{
		"an option that was undone":        {fruit, rank + undo, best},
		"an option undone by a check":      {fruit, "insert into f(f, rank) values('secure-delete', 1)" + undo, "delete from f where rowid = 1", "insert into f(f) values('flush')"},
		"an option undone, read by a scan": {fruit, rank + undo, "pragma integrity_check; " + best},
		"an option undone in a script":     {fruit, "insert into f(f, rank) select 'rank', 'bm25(0.01, 100.0)' union all select 'nonsense', 1", best},
		"an option and a rebuild":          {fruit, "insert into f(f, rank) values('automerge', 8)", "insert into f(f) values('rebuild')"},
		"an option, a read, a rebuild":     {fruit, "insert into f(f, rank) values('automerge', 8)", best, "insert into f(f) values('rebuild')"},
		"an option undone, and a rebuild":  {fruit, "insert into f(f, rank) values('automerge', 8)" + undo, "insert into f(f) values('rebuild')"},
		"an option and delete-all":         {"insert into e(e, rank) values('pgsz', 64)", "insert into e(e) values('delete-all')", "insert into e(rowid, a) values(1, 'x')"},
		"a row without words":              {"insert into s(a) values('')", "insert into s(a) values('x')", "insert into s(a) values(null), ('y z')"},
		"statistics of rectangles":         {rectangles, near, "analyze; " + near, near},
	} {
		var want string
		for _, between := range []string{"nothing", "a restart", "a transaction"} {
			e := openEngine(t, Config{})
			l := newLog(t)
			l.must(e, `create virtual table f using fts5(a, b); create virtual table e using fts5(a, content='');
				create virtual table s using fts5(a, content='', contentless_delete=1);
				create virtual table x using rtree(id, x0, x1); create table r(a); create table chosen(a)`)
			for _, entry := range entries {
				switch between {
				case "a restart":
					closedFile(t, e)
					e = openEngine(t, Config{Dir: e.config.Dir})
				case "a transaction":
					x, err := e.Begin(model.SessionValues{}, txn.StepOptions{UnixNano: e.LastTime()})
					if err != nil {
						t.Fatal(err)
					}
					x.Kill(model.ErrAbandoned)
				}
				if r := l.run(e, entry); (r.Err != nil) != strings.Contains(entry, undo) && !strings.Contains(entry, "nonsense") {
					t.Fatalf("%s: %q: %v", name, entry, r.Err)
				}
			}
			file := closedFile(t, e)
			if want == "" {
				want = file
			} else if tables := differingTables(t, file, want); len(tables) > 0 {
				t.Errorf("%s: after %s before each entry the tables %v differ", name, between, tables)
			}
		}
	}
}

// A full-text index that may not merge its segments is limited to 2,000 of them. Only the writes that exceed this limit
// fail, and a command merges the segments.
func TestFullTextIndexFull(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create virtual table f using fts5(a); insert into f(f, rank) values('automerge', 0), ('crisismerge', 1999); create table r(a)")
	for range 4000 {
		l.script("insert into f values('a')")
	}
	l.script("insert into r values(1)")
	failed := 0
	for _, r := range l.apply(e) {
		if r.Err != nil {
			failed++
			if !strings.Contains(r.Err.Error(), "too many segments") {
				t.Fatal(r.Err)
			}
		}
	}
	if got := rowsOf(t, e, "select count(*), (select count(*) from r) from f"); failed == 0 || got != fmt.Sprintf("%d|1", 4000-failed) {
		t.Errorf("%d entries failed, and the tables have %s rows", failed, got)
	}
	l.must(e, "insert into f(f) values('optimize')", "insert into f values('a')")
}

// virtualSchema contains a table of each kind that the modules distinguish: full-text tables with content, with the
// content of another table, without content, with deletions and with less detail, R-trees of two kinds and with an
// auxiliary column, and polygons.
const virtualSchema = `
create virtual table ft using fts5(body, prefix='2'); create virtual table bare using fts5(body, content='', detail=none);
create virtual table slim using fts5(body, tag unindexed, content='', contentless_delete=1, contentless_unindexed=1);
create table doc(id integer primary key, text); create virtual table ext using fts5(text, content='doc', content_rowid='id', detail=column);
create trigger doc_in after insert on doc begin insert into ext(rowid, text) values(new.id, new.text); end;
create trigger doc_out after delete on doc begin insert into ext(ext, rowid, text) values('delete', old.id, old.text); end;
create trigger doc_new after update on doc begin insert into ext(ext, rowid, text) values('delete', old.id, old.text); insert into ext(rowid, text) values(new.id, new.text); end;
create virtual table rt using rtree(id, x0, x1, y0, y1); create virtual table whole using rtree_i32(id, x0, x1, +label); create virtual table shape using geopoly(label);
`

// virtual returns a statement that writes virtual tables, or rows that a query of virtual tables selects.
func (w *workload) virtual() string {
	switch w.IntN(10) {
	case 0, 1, 2:
		return w.spatial()
	case 3, 4:
		return w.command()
	case 5:
		return w.found()
	}
	return w.search()
}

// virtualSchema returns statements that create, rename or drop virtual tables.
func (w *workload) virtualSchema(name string) string {
	table := w.pick("ft", "ext", "bare", "rt", "whole", "shape") // SQLite 3.54.1 loses the unindexed columns of slim when it is renamed
	return w.pick(
		fmt.Sprintf("create virtual table %s using %s; insert into %[1]s values(1, 2, 3)", name, w.pick("fts5(a, b, c)", "rtree(id, p, q)",
			"fts5(a, b, c, tokenize=trigram)", "fts5(a unindexed, b, c, tokenize='porter ascii', columnsize=0)", "geopoly(a, b)", "rtree_i32(id, p, q)")),
		fmt.Sprintf("alter table %s rename to other; insert into ta(a) values(1); alter table other rename to %[1]s", table),
		fmt.Sprintf("alter table %s rename to other; insert into absent values(1)", table),
		fmt.Sprintf("drop table %s; insert into absent values(1)", w.pick(table, "slim")),
		fmt.Sprintf("insert into ft(body) values(%s); analyze; %s; insert into ft(body) values(%[1]s)", w.words(), w.found()))
}

func (w *workload) word() string { return fmt.Sprint("word", w.IntN(60)) }

// words returns a text for an index. It may contain no words.
func (w *workload) words() string {
	return w.pick("'"+w.word()+" "+w.word()+" "+w.word()+"'", "'"+w.word()+"'", "'"+w.word()+" "+w.word()+"'", "''", "null", "'- -'", w.value())
}

func (w *workload) fullText() string { return w.pick("ft", "ft", "slim", "ext", "bare") }

// search returns a statement that writes full-text tables.
func (w *workload) search() string {
	return w.pick(
		fmt.Sprintf("insert into ft(body) values(%s), (%s)", w.words(), w.words()),
		fmt.Sprintf("insert into ft(body) select '%s ' || group_concat(b, ' ') from %s", w.word(), w.table()),
		fmt.Sprintf("insert %s into ft(rowid, body) values(%d, %s)", w.conflict(), w.IntN(200), w.words()),
		fmt.Sprintf("update ft set body = body || ' again %s' where rowid %% 7 = %d", w.word(), w.IntN(7)),
		fmt.Sprintf("update ft set rowid = rowid + 1000 where rowid = %d", w.IntN(200)),
		fmt.Sprintf("delete from ft where rowid %% 9 = %d", w.IntN(9)),
		fmt.Sprintf("insert into doc(text) values(%s); update doc set text = text || ' %s' where id %% 3 = 1", w.words(), w.word()),
		fmt.Sprintf("delete from doc where id %% 5 = %d; select rowid from ext where ext match '%s*' limit 3", w.IntN(5), w.word()),
		fmt.Sprintf("insert into slim(rowid, body, tag) values(%d, %s, %s); delete from slim where rowid = %d", w.IntN(90), w.words(), w.value(), w.IntN(90)),
		fmt.Sprintf("insert into slim(body) values(%s)", w.words()),
		fmt.Sprintf("insert or replace into slim(rowid, body) values(%d, %s)", w.IntN(90), w.words()),
		fmt.Sprintf("update slim set tag = %s where rowid = %d", w.value(), w.IntN(90)),
		fmt.Sprintf("insert into bare(rowid, body) values(%d, '%s')", w.IntN(90), w.word()),
		fmt.Sprintf("insert into bare(bare, rowid, body) values('delete', %d, '%s')", w.IntN(90), w.word()))
}

// command returns a special command for a full-text table (sqlite.org/fts5.html, section 6). Half of the commands are
// rolled back. The next statement uses the table, because a restart between them would clear its state in memory.
func (w *workload) command() string {
	table, undone := w.fullText(), w.pick("", "; insert into absent values(1)")
	w.next = w.pick(w.ranked(table), w.ranked(table), w.search(), fmt.Sprintf("delete from %s where rowid %% 9 = %d", table, w.IntN(9)),
		fmt.Sprintf("insert into %s(%[1]s) values('rebuild')", table))
	if w.IntN(3) == 0 {
		command := w.pick("optimize", "rebuild", "rebuild", "delete-all", "integrity-check", "flush", "nonsense")
		return fmt.Sprintf("insert into %s(%[1]s) values('%s')%s", table, command, undone)
	}
	option := w.pick("'merge', "+fmt.Sprint(w.IntN(80)-20), "'automerge', "+fmt.Sprint(w.IntN(9)), "'usermerge', "+fmt.Sprint(2+w.IntN(5)),
		"'crisismerge', "+fmt.Sprint(w.IntN(9)), "'deletemerge', "+fmt.Sprint(w.IntN(120)), "'pgsz', "+fmt.Sprint(32<<w.IntN(8)),
		"'hashsize', "+fmt.Sprint(100+w.IntN(5000)), "'insttoken', 1",
		"'rank', 'bm25("+fmt.Sprint(w.IntN(20)-9)+".0)'", "'rank', 'bm25("+fmt.Sprint(w.IntN(20)-9)+".0)'", "'rank', 'nonsense()'")
	if w.IntN(8) == 0 { // SQLite 3.54.1 corrupts the index if the option remains set
		option, undone = "'secure-delete', 1", "; insert into absent values(1)"
	}
	return fmt.Sprintf("insert into %s(%[1]s, rank) values(%s)%s", table, option, undone)
}

// ranked returns a statement that stores the best rows of a full-text table.
func (w *workload) ranked(table string) string {
	return fmt.Sprintf("insert into log select '%s', rowid, round(rank, 9) from %[1]s where %[1]s match 'word%d* OR word%d' order by rank limit 3",
		table, 1+w.IntN(5), w.IntN(60))
}

// spatial returns a statement that writes tables of rectangles and polygons.
func (w *workload) spatial() string {
	return w.pick(
		fmt.Sprintf("insert %s into rt values(%d, abs(random() %% 30), 40 + %d, %d.5, 60)", w.conflict(), w.IntN(300), w.IntN(9), w.IntN(30)),
		fmt.Sprintf("insert or ignore into rt select id + %d, id, id + 5, a, 99 from %s where typeof(a) = 'integer' and a < 90", w.IntN(300), w.table()),
		fmt.Sprintf("update rt set x1 = x1 + random() %% 3 where id %% 5 = %d", w.IntN(5)),
		fmt.Sprintf("delete from rt where x0 < %d", w.IntN(6)),
		fmt.Sprintf("insert %s into whole(id, x0, x1, label) values(%d, %d, 50, %s)", w.conflict(), w.IntN(99), w.IntN(60), w.value()),
		fmt.Sprintf("update whole set label = %s where id = %d", w.value(), w.IntN(99)),
		fmt.Sprintf("insert into shape(_shape, label) values(geopoly_regular(%d, %d, %d, %d), %s)", w.IntN(40), w.IntN(40), w.IntN(9), w.IntN(9), w.value()),
		fmt.Sprintf("delete from shape where geopoly_within(_shape, geopoly_bbox(geopoly_regular(%d, 20, 9, 4)))", w.IntN(40)))
}

// found returns a statement that stores the rows that a virtual table selects, in its own order.
func (w *workload) found() string {
	return "insert into log " + w.pick(
		fmt.Sprintf("select 'slim', rowid, tag from slim where slim match '%s*' order by rank limit 3", w.word()),
		fmt.Sprintf("select 'ext', rowid, text from ext where ext match '%s' limit 3", w.word()),
		fmt.Sprintf("select 'rt', t.id, rt.id from %s t join rt on rt.id = t.a and rt.x0 < t.id limit 4", w.table()),
		fmt.Sprintf("select 'near', t.id, rt.id from rt join %s t on t.b = rt.id where rt.x1 > %d limit 4", w.table(), w.IntN(60)),
		fmt.Sprintf("select 'whole', whole.id, label from whole where x0 between %d and 50 limit 4", w.IntN(50)),
		fmt.Sprintf("select 'shape', rowid, label from shape where geopoly_overlap(_shape, geopoly_regular(%d, 9, 5, 4)) limit 4", w.IntN(40)))
}
