package page

import (
	"encoding/csv"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

var screenshots = flag.String("screenshots", "", "a directory for pictures of the views, at the width of a laptop and of a phone")

// inspect proves that a view is accessible, and that it fits a laptop and a phone.
func (b *browser) inspect(name string) {
	b.Helper()
	b.checkAccessibility(name)
	for _, size := range [][2]int64{{390, 844}, {1366, 768}} {
		b.look(size[0], size[1], "light")
		if evaluate[bool](b, `[document.documentElement, ...document.querySelectorAll("header, section, dialog, .fields")].some((e) => e.scrollWidth > e.clientWidth + 1)`) {
			b.Errorf("%s is wider than %d pixels", name, size[0])
		}
		if *screenshots != "" {
			if err := os.WriteFile(filepath.Join(*screenshots, fmt.Sprintf("%s-%d.png", name, size[0])), b.capture(), 0o644); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// settle waits until the grid has its rows and their number.
func (b *browser) settle() {
	b.Helper()
	b.until(`document.querySelector("#grid:not([aria-busy])") && / of |[Nn]o row/.test(document.querySelector("#range").textContent)`)
}

func (b *browser) browse(table string) {
	b.Helper()
	evaluate[string](b, `location.hash = "#data/" + encodeURIComponent(`+js(table)+`)`)
	b.until(`document.querySelector("#table h2")?.firstChild.textContent === ` + js(table))
	b.settle()
}

func (b *browser) filter(column int, text string) {
	b.Helper()
	b.enter("#grid input", column, text)
	b.settle()
}

func (b *browser) sortBy(column int) {
	b.Helper()
	evaluate[bool](b, fmt.Sprintf(`document.querySelectorAll("#grid th button")[%d].click(), true`, column))
	b.settle()
}

// turn clicks the button first, previous, next or last.
func (b *browser) turn(page string) {
	b.Helper()
	b.click("#" + page)
	b.settle()
}

// rows returns the page in the form of node.sql.
func (b *browser) rows() string {
	b.Helper()
	return evaluate[string](b, `[...document.querySelectorAll("#grid tbody tr")].map((r) => [...r.querySelectorAll("td:not(.open)")].map((c) => c.textContent).join("|")).join("\n")`)
}

// edit opens the form of a row of the page, which counts from 1.
func (b *browser) edit(row int) {
	b.Helper()
	b.click(fmt.Sprintf("#grid tbody tr:nth-child(%d) button", row))
	b.until(`document.querySelector("#row .field")`)
}

// submit submits the form, and waits for the message of the grid.
func (b *browser) submit(message string) {
	b.Helper()
	evaluate[bool](b, `document.querySelector(".rows .notice").replaceChildren(), true`)
	b.click("#save")
	b.shows(".rows .notice", message)
}

func (b *browser) leaveForm() {
	b.Helper()
	b.click("#close")
	b.until(`!document.querySelector("#row")`)
	b.settle()
}

func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// A user pages, filters, sorts, edits and exports a table of 200,000 rows with markup and quotes in names and values. The shell
// provides the expected rows.
func TestLargeTable(t *testing.T) {
	const name, title = `<b>it's "big" & 100%`, `<img src=x> "title"`
	table, column, n := quote(name), quote(title), startNode(t)
	n.sql(`create table shelf(id integer primary key, name text not null default 'new'); insert into shelf values(1, 'a');
		create table ` + table + `(id integer primary key, ` + column + ` text, "order" integer, price real, shelf integer references shelf on delete cascade);
		create index by_order on ` + table + `("order");
		insert into ` + table + ` with recursive n(i) as (select 1 union all select i + 1 from n where i < 200000)
			select i, '<i>it''s</i> "' || i || '", 5%', nullif(i * 7919 % 1000, 0), i / 4.0, 1 from n`)
	all := "select * from " + table
	b := n.signIn("write")
	b.browse(name)
	page := func(rest string) { t.Helper(); b.expect(rest, b.rows(), n.sql(all+" "+rest)) }
	b.shows("#range", "1–100 of 200,000 rows")
	b.until(`document.querySelector("#catalog").textContent === ` + js(name+"200,000"+"shelf1"))
	b.turn("next")
	page("limit 100 offset 100")
	b.turn("last")
	b.turn("previous")
	b.shows("#range", "199,801–199,900 of")
	page("limit 100 offset 199800")
	b.sortBy(2)
	b.sortBy(2)
	b.turn("next")
	page(`order by "order" desc, id desc limit 100 offset 100`)
	b.filter(1, `99", 5%`)
	b.filter(3, ">= 25000")
	chosen := `where id % 100 = 99 and price >= 25000 order by "order" desc, id desc`
	b.shows("#range", "1–100 of 1,000 rows")
	page(chosen + " limit 100")
	b.inspect("rows")
	checkFile(b, b.export("#table", "csv"), "id|"+title+"|order|price|shelf\n"+n.sql(all+" "+chosen))
	b.filter(1, "")
	b.filter(3, "")
	b.sortBy(2)

	const value = `'); drop table shelf; -- <script>"`
	// A spreadsheet that separates cells by semicolons would take the text after the second one for a formula.
	exported := strings.NewReplacer("NULL", "", "; --", ";' --").Replace
	b.edit(2)
	b.enter("#row textarea", 1, value)
	b.shows("#statement", "SET "+column+" = ?1")
	b.inspect("form")
	b.submit("The row was changed.")
	b.expect("the changed value", n.sql("select "+column+" from "+table+" where id = 2"), value)
	page("limit 100")
	checkFile(b, b.export("#table", "csv"), "id|"+title+"|order|price|shelf\n"+exported(n.sql(all)))
	b.click("#show-structure")
	for _, text := range []string{title, "by_order", "primary key", "cascade", "CREATE INDEX"} {
		b.shows("#structure", text)
	}
	b.inspect("structure")
	if found := evaluate[int](b, `document.querySelectorAll("main :is(img, script, b), #data i").length`); found != 0 {
		t.Errorf("%d names or values have become elements", found)
	}
	checkSeeks(b, name)

	// The editor has only the first rows of a result, so the node sorts and exports it.
	b.do(chromedp.Click(`#views [href="#sql"]`))
	b.until(`document.body.dataset.view === "sql"`) // the switch moves into this view, and a click cannot follow it
	b.do(chromedp.Click("#readonly"))
	b.run("select id, " + column + " from " + table + " where id <= 60000 -- the first ones")
	b.click("#results th button")
	b.until(`document.querySelector("#results [aria-sort=ascending]")`)
	b.click("#results th button")
	b.shows("#results td", "60000")
	b.inspect("editor")
	checkFile(b, b.export("#results", "csv"), "id|"+title+"\n"+exported(n.sql("select id, "+column+" from "+table+" where id <= 60000 order by id desc")))
}

// checkFile compares a CSV file with rows in the form of node.sql.
func checkFile(b *browser, file, want string) {
	b.Helper()
	text, marked := strings.CutPrefix(file, "\ufeff")
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if !marked || err != nil {
		b.Fatalf("the file has a BOM: %v; reading it: %v", marked, err)
	}
	lines := make([]string, len(records))
	for i, record := range records {
		lines[i] = strings.Join(record, "|")
	}
	b.expect("the file", strings.Join(lines, "\n"), want)
}

// checkSeeks proves that SQLite neither scans nor sorts a table for a page, in the order of its key and of the index of a column.
func checkSeeks(b *browser, table string) {
	b.Helper()
	steps := evaluate[[]string](b, `(async () => {
		const [schema, queries, {query}] = await Promise.all(["schema", "queries", "statement"].map((name) => import("/console/" + name + ".js")));
		const table = await schema.describe((await schema.entries()).find((e) => e.name === `+js(table)+`)), steps = [], five = {type: "integer", value: "5"};
		for (const sort of [null, {name: "order", descending: false}, {name: "order", descending: true}]) for (const backward of [false, true]) for (const first of [five, {type: "null"}]) {
			const after = [...(sort ? [first] : []), ...table.key.map(() => five)];
			const {sql, args} = queries.page({table, sort, filters: new Map()}, {after, backward}, 100);
			steps.push(...(await query({sql: "explain query plan " + sql, args})).rows.map((row) => row[3].value));
		}
		return steps;
	})()`)
	if plan := strings.Join(steps, "\n"); !strings.Contains(plan, "SEARCH t") || strings.Contains(plan, "SCAN t") || strings.Contains(plan, "B-TREE") {
		b.Errorf("the plans of the pages of %s:\n%s", table, plan)
	}
}

// The pages of all kinds of tables contain each row once, in the order of a plain ORDER BY, forward and backward. The column v
// has values of all types, with many equal ones.
func TestPages(t *testing.T) {
	n := startNode(t)
	n.sql(`create table plain(n, v); insert into plain with recursive n(i) as (select 1 union all select i + 1 from n where i < 250)
			select i, case when i <= 110 then null else case i % 7 when 0 then 9007199254740992 + i % 2 when 1 then i / 8.0 when 2 then cast(x'61ff' as text) || i
			when 3 then x'00ff' when 4 then 9e999 when 5 then printf('%.5000c', 'z') || i else '' end end from n;
		create table composite(n, v, "order", k text, primary key(k collate nocase desc, n)) without rowid;
		insert into composite select n, v, n % 3, char(iif(n % 2, 65, 97) + n % 5) from plain;
		create index by_order on composite("order");
		create table shadowed(n, v, rowid, _rowid_, k text primary key); insert into shadowed select n, v, 1, 1, null from plain;
		create table keyless(n, v, rowid, _rowid_, oid); insert into keyless select n, v, 1, 1, 1 from plain;
		create view seen as select n, -n as v from plain;
		create virtual table words using fts5(n, v); insert into words select n, 'w' || (n % 9) from plain;
		create table gone(a); create view broken as select a from gone; drop table gone`)
	b := n.signIn("read")
	for _, c := range []struct{ table, stored, ascending, descending string }{
		{"plain", "n", "v, n", "v desc, n desc"},
		{"composite", "k collate nocase desc, n", "v, k collate nocase desc, n", "v desc, k collate nocase, n desc"},
		{"shadowed", "n", "v, n", "v desc, n desc"},
		{"keyless", "n", "v, n", "v desc, n"},
		{"seen", "n", "v", "v desc"},
		{"words", "n", "v, n", "v desc, n desc"},
	} {
		b.browse(c.table)
		for _, order := range []string{c.stored, c.ascending, c.descending} {
			want := strings.Split(n.sql("select n from "+c.table+" order by "+order), "\n")
			for _, step := range []struct {
				button   string
				from, to int
			}{{"next", 100, 200}, {"next", 200, 250}, {"previous", 100, 200}, {"first", 0, 100}, {"last", 150, 250}, {"previous", 50, 150}, {"previous", 0, 100}} {
				b.turn(step.button)
				got := evaluate[string](b, `[...document.querySelectorAll("#grid tbody tr")].map((r) => r.querySelector("td:not(.open)").textContent).join()`)
				b.expect(fmt.Sprintf("%s by %s, %+v", c.table, order, step), got, strings.Join(want[step.from:step.to], ","))
			}
			b.sortBy(1)
		}
	}
	checkSeeks(b, "composite")
	b.browse("plain")
	for typed, condition := range map[string]string{
		"null": "v is null", "not null": "v is not null", "= 9007199254740993": "v = 9007199254740993", "!= ''": "v is not ''", "x'00FF'": "v = x'00ff'",
		"< 20.5": "v < 20.5", "ZZ": "v glob 'zz*'",
	} {
		b.filter(1, typed)
		b.shows("#range", " of "+n.sql("select count(*) from plain where "+condition)+" rows")
	}
	b.filter(1, "_")
	b.shows("#range", "No row matches")
	b.filter(1, "")
	b.edit(1)
	if evaluate[bool](b, `Boolean(document.querySelector("#add, #save, #delete, #row textarea:read-write"))`) {
		t.Error("a user with the role read is offered changes")
	}
	b.leaveForm()
	evaluate[string](b, `location.hash = "#data/broken"`)
	b.shows("#table .error", "gone")
	b.shows("#table pre", "CREATE VIEW")
}

// Rows are added, changed and deleted with exact values, and never over a change of someone else.
func TestEditing(t *testing.T) {
	n := startNode(t)
	n.sql(`create table t(k text, n integer, name text collate nocase default 'none', amount real check(amount >= 0), data blob, odd,
			twice as (amount * 2), primary key(k, n)) without rowid;
		insert into t values('a', 9007199254740992, 'one', 9e999, zeroblob(2000000), cast(x'ff00' as text)),
			('a', 9007199254740993, 'x' || char(13, 10) || 'y', 148, x'', null)`)
	b := n.signIn("write")
	stored := func(want string) {
		t.Helper()
		b.expect("the table", n.sql("select k, n, hex(name), amount, iif(length(data) > 9, length(data), quote(data)), typeof(odd), hex(odd) from t"), want)
	}
	field := func(index int, text string) { t.Helper(); b.enter("#row textarea", index, text) }
	b.browse("t")
	b.shows("#grid tbody", "9007199254740993x↵y148.0x''NULL296.0")
	b.edit(1)
	field(3, "1,5")
	b.shows("#statement", "amount: enter a number")
	field(3, "-1")
	b.click("#save")
	b.shows("#row .error", "CHECK constraint failed")
	field(3, "1.5")
	b.submit("changed")
	b.edit(2)
	field(1, "9223372036854775807")
	field(4, "00ff")
	field(5, "007")
	b.submit("changed")
	const first, second = "a|9007199254740992|6F6E65|1.5|2000000|text|FF00\n", "a|9223372036854775807|780D0A79|148.0|X'00FF'|text|303037"
	stored(first + second)

	b.click("#add")
	field(0, "b")
	field(1, "1")
	b.enter("#row select", 5, "text")
	b.submit("added")
	stored(first + second + "\nb|1|6E6F6E65|NULL|NULL|text|")

	b.edit(3)
	field(3, "2")
	b.enter("#row select", 5, "NULL")
	n.sql("update t set name = 'NONE' where k = 'b'")
	b.click("#save")
	b.shows("#row .error", "name is now 'NONE'")
	stored(first + second + "\nb|1|4E4F4E45|NULL|NULL|text|")
	b.submit("changed")
	stored(first + second + "\nb|1|4E4F4E45|2.0|NULL|null|")

	b.edit(3)
	n.sql("delete from t where k = 'b'")
	b.click("#delete")
	b.click("#save")
	b.shows("#row .error", "does not exist any more")
	b.leaveForm()
	b.shows("#range", "of 2 rows")
	b.edit(1)
	b.click("#delete")
	b.shows("#statement", `DELETE FROM "t"`)
	b.submit("deleted")
	stored(second)
}
