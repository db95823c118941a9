package page

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Each table keeps its filter and its page, and the view keeps its table. The numbers of the rows follow changes before
// the page.
func TestPlaceInData(t *testing.T) {
	n := startNode(t)
	n.sql(`create table a(n); create table t(id integer primary key, v);
		insert into t select value, iif(value % 2, 'odd', 'even') from generate_series(1, 504)`)
	b := n.signIn("read")
	b.browse("t")
	b.filter(1, "even")
	b.turn("next")
	isAt := func(numbers string, offset int) {
		t.Helper()
		b.shows("#range", numbers)
		b.settle()
		b.holds(`[aria-label="Filter v"]`, "even")
		b.expect(numbers, b.rows(), n.sql(fmt.Sprint("select * from t where v = 'even' limit 100 offset ", offset)))
	}
	b.view("sql")
	b.reloadEditor()
	b.view("data")
	isAt("101–200 of 252 rows", 100)
	b.expect("the address", evaluate[string](b, "location.hash"), "#data/t")
	b.browse("a")
	b.browse("t")
	b.do(chromedp.Reload())
	isAt("101–200 of 252 rows", 100)

	n.sql("delete from t where id <= 98")
	b.click("#refresh")
	isAt("52–151 of 203 rows", 51)
	b.turn("next")
	isAt("152–203 of 203 rows", 151)
	b.turn("previous")
	n.sql("insert into t values(1, 'even'), (2, 'even')")
	b.click("#refresh")
	isAt("54–153 of 205 rows", 53)

	n.sql("alter table t drop v")
	b.click("#refresh")
	b.shows("#meaning", "The filter of v was removed")
}

// Enter saves a field of one line, and deletes no row. A line break is visible before it is saved.
func TestEnterInForm(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(v text); insert into t values('a')")
	b := n.signIn("write")
	b.browse("t")
	b.edit(1)
	b.click("#delete")
	// Unlike a keyboard, chromedp would type the line break although the page has refused its key.
	evaluate[bool](b, `document.querySelector("#row textarea")
		.dispatchEvent(new KeyboardEvent("keydown", {key: "Enter", bubbles: true}))`)
	b.do(chromedp.Focus("#row textarea"), chromedp.KeyEvent(kb.End+"b"+kb.Enter))
	b.shows(".rows .notice", "The row was changed.")
	b.expect("the value", n.sql("select hex(v) from t"), "6162")

	b.edit(1)
	b.do(chromedp.Focus("#row textarea"), chromedp.KeyEvent(kb.End),
		chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierShift)), chromedp.KeyEvent("c"+kb.Enter+"d"))
	b.shows("#statement summary", "'ab↵c↵d'")
	b.submit("The row was changed.")
	b.expect("the lines", n.sql("select hex(v) from t"), "61620A630A64")
}

func TestSignInOutlastsEscape(t *testing.T) {
	n := startNode(t)
	b := startBrowser(t)
	b.do(chromedp.Navigate(n.url))
	const isOpen = `document.querySelector("#login").open`
	b.until(isOpen)
	evaluate[bool](b, `document.querySelector("#login")
		.addEventListener("close", () => (window.wasClosed = true)), true`)
	b.do(chromedp.KeyEvent(kb.Escape + kb.Escape))
	b.until("window.wasClosed && " + isOpen)
	b.enter("#token", 0, n.token("read"))
	b.click("#credential button")
	b.until(`document.querySelector(".node.leader") && !` + isOpen)
}

func TestButtonsKeepFocus(t *testing.T) {
	b := startNode(t).signIn("read")
	press := func(button string) { b.do(chromedp.Focus(button), chromedp.KeyEvent(kb.Enter)) }
	b.enter("#text", 0, "select * from sqlite_schema")
	for _, step := range [][2]string{{"#run", "0 rows"}, {"#explain", "SCAN"}} {
		b.until(`!document.querySelector("#run").disabled`)
		press(step[0])
		b.shows("#results", step[1])
		b.until(`document.activeElement.matches(` + js(step[0]+":enabled") + `)`)
	}
	b.mayFail.Store(true)
	b.enter("#text", 0, "with recursive n(i) as (select 1 union all select i + 1 from n) select max(i) from n")
	press("#run")
	b.shows("#results", "Running for")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until(`document.activeElement.matches("#actions:has(#stop:enabled)")`)
	b.do(chromedp.KeyEvent(kb.Tab))
	b.until(`document.activeElement.matches("#stop")`)
	press("#stop")
	b.until(`document.activeElement.matches("#run:enabled")`)
}

// Explain shows the plan of a query within a transaction, and of a text that asks for its plan itself.
func TestExplainScripts(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(a)")
	b := n.signIn("write")
	for _, sql := range []string{
		"begin; select * from t; commit", "savepoint s; select * from t; release s",
		"EXPLAIN QUERY PLAN select * from t", "explain\nselect * from t",
	} {
		b.enter("#text", 0, sql)
		b.click("#explain")
		b.until(`!document.querySelector("#run").disabled`)
		results := evaluate[string](b, `document.querySelector("#results .error, #results .plan").textContent`)
		b.expect(sql, results, "SCAN t")
		b.badge("")
	}
	for sql, isCreated := range map[string]bool{
		`create table "New"(a); select * from main.new`:       true,
		"alter table t add b; insert into t(b) values(1)":     true,
		"create table misspelled(a); select * from mispelled": false,
	} {
		b.enter("#text", 0, sql)
		b.click("#explain")
		b.until(`!document.querySelector("#run").disabled`)
		message := evaluate[string](b, `document.querySelector("#results .error").textContent`)
		if strings.Contains(message, "Explain has not created it") != isCreated {
			t.Errorf("%s: %s", sql, message)
		}
	}
}

// An export that the page refuses names its own cause, and leaves the transaction of the editor open.
func TestRefusedExport(t *testing.T) {
	n := startNode(t)
	n.sql(`create table t(v); insert into t values(cast(x'4dfc6c6c6572' as text));
		insert into t select value from generate_series(1, 20000)`)
	b := n.signIn("write")
	const refusal = "Nothing was exported: column v of row 1 has text that is not UTF-8: " +
		"select it with CAST(… AS BLOB) in the SQL view."
	b.browse("t")
	b.click("#table [data-format=csv]")
	b.shows("#table .export", refusal)
	b.view("sql")
	b.run("begin; select v from t")
	b.click("#results [data-format=json]")
	b.shows("#results .export", refusal)
	b.answers("select count(*) from t", "20001")
	b.badge(openBadge)
}

// With the keyboard, no focused link to a table and no button for sorting stays cut off in a narrow window.
func TestFocusIsRevealed(t *testing.T) {
	n := startNode(t)
	const columns = "(first_column, second_column, third_column, fourth_column, fifth_column, last_column);"
	for _, name := range []string{"first", "second", "third", "fourth", "fifth", "sixth"} {
		n.sql("create table " + name + "_of_the_tables" + columns)
	}
	b := n.signIn("read")
	b.look(420, 800, "light")
	walk := func(row, item string) {
		t.Helper()
		b.do(chromedp.Focus(row + " " + item))
		for range 5 {
			b.do(chromedp.KeyEvent(kb.Tab))
			if evaluate[bool](b, `document.querySelector(`+js(row+" "+item+":focus")+`).getBoundingClientRect().right >
				document.querySelector(`+js(row)+`).getBoundingClientRect().right + 1`) {
				t.Errorf("%s is cut off in %s", evaluate[string](b, "document.activeElement.textContent"), row)
			}
		}
	}
	b.view("sql")
	b.answers("select * from first_of_the_tables", "")
	walk("#tables", "a")
	walk("#results .scroll", "button")
	b.browse("fifth_of_the_tables")
	walk("#data nav", "a")
	walk("#grid", "button")
}

// On a laptop, the demo shows the newest events together with the whole picture in which they are replayed.
func TestEventsBesidePicture(t *testing.T) {
	b, _, _ := killLeader(t)
	b.look(1280, 800, "light")
	b.until(`document.querySelector("#problems li")`)
	b.run("select value from generate_series(1, 100); select value from generate_series(1, 100)")
	evaluate[bool](b, "scrollTo(0, 0), true")
	for _, part := range []string{"#picture", "#events", "#run"} {
		if evaluate[bool](b, `document.querySelector(`+js(part)+`).getBoundingClientRect().bottom > innerHeight`) {
			t.Errorf("%s ends below the window", part)
		}
	}
	b.inspect("events")
}

func TestNarrowWindows(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(first_column, second_column, third_column, last)")
	n.must("database", "create", "a-database-of-a-customer")
	b := n.signIn("read")
	const box = `((selector) => document.querySelector(selector).getBoundingClientRect())`
	b.look(1280, 800, "light")
	b.until(`!document.querySelector("#databases").hidden`)
	if evaluate[bool](b, box+`("#account button").top >= `+box+`("#views").bottom`) {
		t.Error("at 1,280 pixels, Sign out is in a second line")
	}

	b.look(420, 800, "light")
	b.view("sql")
	b.run("select replace(printf('%.100c', 'x'), 'x', 'word ') as long, zeroblob(300) as bytes")
	b.click("#results .whole input")
	if width := evaluate[float64](b, box+`("#results td.text").width`); width < 300 || width > 420 {
		t.Errorf("at 420 pixels, a whole text has a column of %.0f", width)
	}

	b.browse("t")
	b.do(chromedp.Focus(`[aria-label="Filter first_column"]`))
	for i := range 3 {
		b.do(chromedp.KeyEvent(kb.Tab))
		if evaluate[bool](b, box+`("#grid input:focus").right > `+box+`("#grid").right + 1`) {
			t.Errorf("the filter %d is cut off", i+2)
		}
	}
}

func TestBoundUserHasNoActivity(t *testing.T) {
	n := startNode(t)
	b := startBrowser(t)
	b.do(chromedp.Navigate(strings.TrimSuffix(n.url, "/") + "/#activity"))
	b.until(`document.querySelector("#login").open`)
	b.enter("#token", 0, n.must("user", "add", "clerk", "--database", "default"))
	b.click("#credential button")
	b.shows("#summary", "Database default")
	b.expect("the view", evaluate[string](b, "document.body.dataset.view"), "sql")
}

func TestBadgeAfterFailure(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(n)")
	b := n.signIn("write")
	b.mayFail.Store(true)
	b.answers("begin; insert into t values(1)", "")
	b.badge(openBadge)
	n.restart()
	b.shows("#open", "transaction may be lost")
	b.run("select 1")
	b.badge(failedBadge)
	b.answers("rollback; begin", "")
	b.badge(openBadge)
}

// What the page says of partitions and dead nodes is true, and Data obeys a new level at once.
func TestFaultsOfDemo(t *testing.T) {
	b := startBrowser(t)
	b.look(1440, 900, "light")
	b.do(chromedp.Navigate(startDemo(t, "3")))
	b.until(`document.querySelectorAll(".node.follower").length === 2 && document.querySelector(".node.leader")`)
	b.mayFail.Store(true)
	told := func(commands string) string {
		return evaluate[string](b, `import("/console/demo.js").then((demo) => demo.command(`+commands+`))`)
	}
	const healed = "The partition has healed"
	if text := told(`["slow", "n2", "20ms"], ["heal"]`); !strings.HasPrefix(text, "the network has no partition") {
		t.Errorf("the end of a delay: %s", text)
	}
	if text := evaluate[string](b, `document.querySelector("#sentences").textContent`); strings.Contains(text, healed) {
		t.Errorf("the events without a partition: %s", text)
	}
	b.demo(`["partition", "n1,n2", "n3"]`)
	b.until(`document.querySelectorAll("#picture .cuts line").length === 2`)
	b.demo(`["heal"]`)
	b.shows("#sentences", healed)

	b.answers("create table t(a); insert into t values('kept')", "")
	b.until(`new Set([...document.querySelectorAll("#entries .index")].map((e) => e.textContent)).size === 1`)
	b.answers("begin; insert into t values('lost')", "")
	leader := evaluate[string](b, `document.querySelector(".node.leader .name").textContent`)
	follower := evaluate[string](b, `document.querySelector(".node.follower .name").textContent`)
	b.demo(`["kill", ` + js(follower) + `], ["kill", ` + js(leader) + `]`)
	b.shows("#open", "transaction may be lost")
	b.view("data")
	b.shows("#table .error", "")
	b.do(chromedp.SendKeys("#level", "lo"))
	b.shows("#grid", "kept")

	b.view("overview")
	last := evaluate[string](b, `["n1", "n2", "n3"].find((n) => n !== `+js(leader)+` && n !== `+js(follower)+`)`)
	b.expect("the last kill", told(`["kill", `+js(last)+`]`),
		last+" is dead. No node runs, so nothing is read or written. The data remain on the disks.\n")
}
