package page

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// numbered creates a table whose every fifth row contains markup.
const numbered = `create table t(id integer primary key, v text); insert into t
	select value, iif(value % 5, iif(value % 7, 'plain', '=1+1'), 'a <b>x</b>') from generate_series(1, 5000)`

// refusesChanges proves that the open form gives a reason instead of offering changes, and closes the form.
func (b *browser) refusesChanges(reason string) {
	b.Helper()
	b.shows("#obstacle", reason)
	if evaluate[bool](b, `Boolean(document.querySelector("#save, #delete, #row textarea:read-write"))`) {
		b.Error("the form offers changes")
	}
	b.leaveForm()
}

// Refresh and Export follow the columns of a table. The selection and the page outlast that, and a reload.
func TestChangedColumns(t *testing.T) {
	n := startNode(t)
	n.sql(numbered)
	b := n.signIn("read")
	b.browse("t")
	b.filter(1, "plain")
	b.sortBy(1)
	b.turn("next")
	const chosen = "select * from t where v = 'plain' order by rowid"
	check := func(header string) {
		t.Helper()
		b.shows("#grid thead", header)
		b.settle()
		b.shows("#range", "101–200 of")
		b.expect("the page", b.rows(), n.sql(chosen+" limit 100 offset 100"))
		b.shows("#grid [aria-sort=ascending]", "v")
		b.holds(`[aria-label="Filter v"]`, "plain")
	}
	n.sql("alter table t add column extra default 7")
	checkFile(b, b.export("#table", "csv"), "id|v|extra\n"+n.sql(chosen))
	b.click("#refresh")
	check("extra")
	n.sql("alter table t rename extra to more")
	b.click("#refresh")
	check("more")
	b.do(chromedp.Reload())
	check("more")

	n.sql("alter table t rename id to number")
	checkFile(b, b.export("#table", "csv"), "number|v|more\n"+n.sql(chosen))
	n.sql("alter table t drop v")
	b.click("#refresh")
	b.shows("#range", "1–100 of 5,000 rows")
}

// A text that begins like an operator is searched for, and the page says what each filter means.
func TestFilterOperators(t *testing.T) {
	n := startNode(t)
	n.sql(numbered)
	b := n.signIn("read")
	b.browse("t")
	for _, c := range []struct {
		column                    int
		typed, meaning, condition string
	}{
		{1, "<b>x</b>", "v contains '<b>x</b>'", "id % 5 = 0"},
		{1, "=1+1", "v contains '=1+1'", "v = '=1+1'"},
		{1, ">", "v contains '>'", "id % 5 = 0"},
		{1, "< b", "v < 'b'", "v <> 'plain'"},
		{0, ">4990", "id > 4990", "id > 4990"},
	} {
		b.filter(c.column, c.typed)
		b.shows("#meaning", "Rows where "+c.meaning)
		b.shows("#range", " of "+n.sql("select format('%,d', count(*)) from t where "+c.condition)+" rows")
		b.inspect("filter")
		b.filter(c.column, "")
	}
}

// The view of the data does not end the transaction of the editor.
func TestDataBesideTransaction(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(n); insert into t values(1)")
	b := n.signIn("write")
	b.answers("begin; insert into t values(2)", "")
	b.browse("t")
	b.shows("#data #open", openBadge)
	b.edit(1)
	b.inspect("obstacle")
	b.refusesChanges("open transaction")
	b.view("sql")
	b.answers("commit", "")
	b.browse("t")
	b.edit(1)
	b.enter("#row textarea", 0, "3")
	b.submit("changed")
	b.expect("the rows", n.sql("select n from t"), "3\n2")
}

// The focus stays with the work, the header does not cover it, and the pages are few keys from the filters.
func TestDataWithKeyboard(t *testing.T) {
	n := startNode(t)
	n.sql(numbered + "; create table a(n)")
	b := n.signIn("write")
	press := func(keys, focused string) {
		t.Helper()
		b.do(chromedp.KeyEvent(keys))
		b.until(`document.activeElement.matches(` + js(focused) + `)`)
	}
	b.browse("a")
	b.do(chromedp.Focus("#catalog li:last-child a"))
	press(kb.Enter, `#catalog [aria-current][title="t"]`)
	b.shows("#range", "of 5,000 rows")
	b.do(chromedp.Focus(`[aria-label="Filter v"]`))
	press(kb.Tab+kb.End, "tr:nth-child(100) button")
	for range 40 {
		b.do(chromedp.KeyEvent(kb.ArrowUp))
		if evaluate[bool](b, `document.activeElement.getBoundingClientRect().top <
			document.querySelector("#grid thead").getBoundingClientRect().bottom`) {
			t.Fatal("the header covers the focused button")
		}
	}
	press(kb.Enter, "#row textarea")
	b.enter("#row textarea", 1, "edited")
	b.do(chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierCtrl)))
	b.shows(".rows .notice", "The row was changed.")
	b.until(`document.activeElement.matches("tr:nth-child(60) button")`)
	press(kb.Tab, "#next")
	press(kb.Tab+kb.Enter, "#previous") // the last page disables its button
}
