package page

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func (b *browser) choose(database string) {
	b.Helper()
	b.until(`[...document.querySelector("#database").options].some((o) => o.value === ` + js(database) + `)`)
	evaluate[bool](b, `((e) => (e.value = `+js(database)+`, e.dispatchEvent(new Event("change"))))(document.querySelector("#database"))`)
}

// All views follow the selected database. A bound user has only its own one, and no view of the cluster.
func TestDatabases(t *testing.T) {
	n := startNode(t)
	n.sql("create table item(name); insert into item values('of default')")
	b := n.signIn("write")
	b.shows("#tables", "item")
	b.until(`document.querySelector("#database").length === 1 && document.querySelector("#databases").hidden`)
	n.must("database", "create", "shop")
	n.must("database", "create", "zebra")
	b.run("select name from item")
	b.browse("item")
	b.choose("shop")
	b.shows("#table", "There are no tables yet")

	evaluate[string](b, `location.hash = "#overview"`)
	b.until(`document.body.dataset.view === "overview"`)
	b.expect("the results and the history", evaluate[string](b, `document.querySelector("#results").textContent + document.querySelector("#history").textContent`), "–")
	b.run("begin; create table item(name); insert into item values('of shop')")
	b.until(`document.querySelector("#database").disabled`)
	b.run("commit; select name from item")
	b.expect("the export", b.export("#results", "json"), `[{"name":"of shop"}]`+"\n")
	b.inspect("databases")
	evaluate[string](b, `location.hash = "#activity"`)
	b.until(`[...document.querySelectorAll("#list-databases tr")]
		.some((r) => r.cells[0].textContent === "shop" && r.cells[2].textContent > 0)`)
	b.inspect("load")
	b.browse("item")
	b.click("#grid .open button")
	b.enter("#row textarea", 0, "edited")
	b.click("#save")
	b.shows("#grid", "edited")
	b.choose("default")
	b.shows("#grid", "of default")

	b.choose("zebra")
	b.shows("#table", "There are no tables yet")
	b.mayFail.Store(true)
	n.must("database", "drop", "zebra", "--yes")
	evaluate[string](b, `location.hash = "#sql"`)
	b.shows("#dropped", "The database zebra was dropped")
	b.run("select 1")
	b.shows("#results .error", "zebra")
	b.inspect("dropped")
	b.choose("shop")
	b.until(`!document.querySelector("#dropped").textContent`)

	n.must("database", "create", "zebra")
	clerk := newTab(t, b.ctx)
	clerk.look(1366, 768, "light")
	clerk.do(chromedp.Navigate(n.url))
	clerk.until(`document.querySelector("#login").open`)
	clerk.enter("#token", 0, n.must("user", "add", "clerk", "--database", "shop"))
	clerk.click("#credential button")
	clerk.shows("#summary", "Database shop")
	clerk.run("update item set name = name || ' twice' returning name")
	clerk.shows("#results", "edited twice")
	clerk.inspect("bound")
	if text := evaluate[string](clerk, "document.body.innerText"); strings.Contains(text, "Overview") || strings.Contains(text, "zebra") {
		t.Errorf("a bound user sees:\n%s", text)
	}
	clerk.browse("item")
}

// The address names the database. Neither a form nor the session of the editor continues in a new database with the same name.
func TestDatabaseIdentity(t *testing.T) {
	n := startNode(t)
	create := func() {
		n.must("database", "create", "shop")
		n.sql(".use shop\ncreate table item(name); insert into item values('of shop')")
	}
	create()
	n.sql("create table item(name); insert into item values('of default')")
	b := n.signIn("write")
	b.choose("shop")
	b.answers("pragma foreign_keys=off", "")
	b.browse("item")

	other := newTab(t, b.ctx)
	other.do(chromedp.Navigate(evaluate[string](b, `document.querySelector("#catalog a").href`)))
	other.until(`document.querySelector("#login").open`)
	other.enter("#token", 0, n.token("read"))
	other.click("#credential button")
	other.shows("#grid", "of shop")
	other.choose("default")
	other.shows("#grid", "of default")
	evaluate[string](other, `location.hash = "#sql"`)
	other.choose("shop")
	evaluate[bool](other, `history.back(), true`)
	other.until(`document.body.dataset.view === "data" && document.querySelector("#database").value === "default"`)

	b.do(front)
	b.mayFail.Store(true)
	b.edit(1)
	b.enter("#row textarea", 0, "edited")
	n.must("database", "drop", "shop", "--yes")
	create()
	b.click("#save")
	b.shows("#row .error", "the database shop was dropped and created again")
	b.leaveForm()
	evaluate[string](b, `location.hash = "#sql"`)
	b.run("delete from item")
	b.shows("#results .error", "the next statement begins a new session")
	b.answers("select name from item; pragma foreign_keys", "of shop;1")
	b.browse("item")
	b.edit(1)
	b.enter("#row textarea", 0, "edited")
	b.submit("changed")
}
