// Package page tests the web console in a real Chromium: make test-page.
package page

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// checkAccessibility fails the test if axe-core finds a violation in what the page shows.
func (b *browser) checkAccessibility(what string) {
	b.Helper()
	if !evaluate[bool](b, "typeof axe === 'object'") {
		source, err := os.ReadFile("node_modules/axe-core/axe.min.js")
		if err != nil {
			b.Fatalf("reading axe-core (use make test-page): %v", err)
		}
		evaluate[bool](b, string(source)+"; true")
	}
	found := evaluate[[]string](b, `axe.run(document, {resultTypes: ["violations"]}).then((r) => r.violations.map((v) => v.id + ": " + v.nodes.map((n) => n.html.slice(0, 120) + " " + n.failureSummary).join("; ")))`)
	for _, violation := range found {
		b.Errorf("%s: %s", what, violation)
	}
}

// killLeader opens the page of a demo, and kills the leader with its button. It returns the name of this node, and the
// time until the page has shown the failure and the next leader.
func killLeader(t *testing.T) (b *browser, name string, took time.Duration) {
	url := startDemo(t, "3")
	b = startBrowser(t)
	b.look(1440, 900, "light")
	b.do(chromedp.Navigate(url))
	b.until(`document.querySelectorAll(".node.follower").length === 2 && document.querySelector(".node.leader")`)
	b.do(chromedp.Click(".node.leader .disc"))
	const kill = `[...document.querySelectorAll("#details button")].find((b) => b.textContent === "Kill")`
	b.until(`Boolean(` + kill + `)`)
	name = evaluate[string](b, kill+`.click(), document.querySelector("#details h3").textContent`)
	return b, name, b.until(unreachable(name) + ` && document.querySelector(".node.leader")`)
}

// unreachable returns an expression that is true if the page shows a node as unreachable.
func unreachable(name string) string {
	return `[...document.querySelectorAll(".node.unreachable .name")].some((e) => e.textContent === ` + js(name) + `)`
}

// demo executes a command of the demo, which is given as an array of JavaScript.
func (b *browser) demo(command string) {
	b.Helper()
	evaluate[string](b, `import("/console/demo.js").then((demo) => demo.command(`+command+`))`)
}

// The box of a node follows its state, and stays within the window.
func TestDetails(t *testing.T) {
	b, _, _ := killLeader(t)
	b.shows("#details button", "Restart")
	b.shows("#details .lost", "cannot be reached")
	b.look(800, 480, "light")
	b.click("#details button")
	b.shows("#details dl", "follower")
	b.click("#details button:nth-child(2)")
	b.shows("#details [role=status]", "partitioned")
	b.until(`((box) => box.top >= 0 && box.bottom <= innerHeight && box.right <= innerWidth)(
		document.querySelector("#details").getBoundingClientRect())`)
	text := evaluate[string](b, `document.querySelector("#details").textContent`)
	if strings.Contains(text, ".connect") {
		t.Errorf("the page advises a command of the shell: %s", text)
	}
	b.inspect("details")
}

// A killed leader is visible, and so is the next one. A partition appears as a line.
func TestFailover(t *testing.T) {
	b, old, _ := killLeader(t)
	b.until(`document.querySelector("#sentences").textContent.includes("has the votes of a majority")`)
	b.until(`document.querySelector("#problems code")?.textContent.startsWith("rsqld remove")`)
	b.checkAccessibility("after a failover")
	b.demo(`["restart", ` + js(old) + `]`)
	b.until(`document.querySelectorAll(".node.follower").length === 2`)
	b.demo(`["partition", "n1", "n2,n3"]`)
	b.until(`document.querySelectorAll("#picture .cuts line").length === 2`)
	b.demo(`["heal"]`)
	b.until(`document.querySelectorAll("#picture .cuts line").length === 0`)
	// The slider shows the past.
	evaluate[bool](b, `[...document.querySelectorAll("#sentences li")]
		.find((e) => e.textContent.includes(`+js(old+" does not answer")+`)).querySelector("button").click(), true`)
	b.until(`document.body.dataset.past !== undefined && ` + unreachable(old))
	b.do(chromedp.SendKeys("#live", kb.Enter)) // a click can miss, because the list of problems moves the button
	b.until(`document.body.dataset.past === undefined && !document.querySelector(".node.unreachable")`)
}

// All lessons can be completed.
func TestLessons(t *testing.T) {
	url := startDemo(t, "3")
	b := startBrowser(t)
	b.look(1440, 900, "dark")
	b.do(chromedp.Navigate(url))
	b.until(`document.querySelector(".node.leader")`)
	for i := range 6 {
		if i == 2 { // the lesson must first restart this node
			b.demo(`["kill", document.querySelector(".node.follower .name").textContent]`)
			b.until(`document.querySelector(".node.unreachable")`)
		}
		evaluate[bool](b, `document.querySelectorAll(".choices button")[`+string(rune('0'+i))+`].click(), true`)
		// A step can end by itself while it has a button, so only the last line shows that the lesson is complete.
		const complete = `document.querySelector(".complete")`
		const button = `document.querySelector(".steps .now button:enabled")`
		for !evaluate[bool](b, button+`?.click(), Boolean(`+complete+`)`) {
			b.until(complete + " || " + button)
		}
		switch i {
		case 1: // no delay remains: the lesson has given each message 250 ms, which a link shows until it is removed
			b.until(`[...document.querySelectorAll("#picture .links text")]
				.filter((e) => /^\d\d?\.\d+ ms/.test(e.textContent)).length === 2`)
		case 2:
			b.shows(".exchange .failed", "refuses")
			b.shows("#lessons", "answers at level local: written before the partition")
			b.answers("select count(*) from lesson where text like '%minority'", "0")
			b.look(1366, 768, "light")
			evaluate[bool](b, `document.querySelector("#lessons").scrollIntoView(), true`)
			b.inspect("partition")
		case 3: // the learner answers reads
			b.until(`parseInt(document.querySelector(".node.learner .reads")?.textContent) > 0`)
		}
		t.Logf("lesson %d is complete", i+1)
	}
	b.checkAccessibility("after the lessons")
	checkLayout(b)
	checkMotion(b)
}

// The lesson on a split vote does not describe an election that has ended.
func TestLessonFollowsElection(t *testing.T) {
	b := startBrowser(t)
	b.do(chromedp.Navigate(startDemo(t, "3")))
	b.click("#lessons .choices button:nth-child(2)")
	b.shows(".steps .now button", "Delay and kill")
	b.click(".steps .now button")
	b.shows(".steps .now button", "Remove the delays")
	b.until(`document.querySelector("#summary").textContent.includes("leads") &&
		document.querySelector(".steps .now").textContent.includes("has won")`)
}

// checkLayout proves that nothing is wider than its place, from a telephone to a wall display.
func checkLayout(b *browser) {
	b.Helper()
	for _, width := range []int64{360, 390, 861, 1024, 1440, 2560} {
		b.look(width, 900, "dark")
		for _, wide := range evaluate[[]string](b, `[document.documentElement, ...document.querySelectorAll("header, section, .head, #problems")]
			.filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.parentElement?.id + " " + e.tagName + " " + e.id)`) {
			b.Errorf("at a width of %d pixels, something is wider than %s", width, wide)
		}
	}
}

// checkMotion proves that the page moves nothing if its user prefers that.
func checkMotion(b *browser) {
	b.Helper()
	evaluate[bool](b, `(() => {
		window.moves = 0;
		const animate = Element.prototype.animate;
		Element.prototype.animate = function (...given) { moves++; return animate.apply(this, given); };
		return true;
	})()`)
	const write = "create table if not exists moving(a); insert into moving values(1)"
	b.emulate("prefers-reduced-motion", "reduce")
	b.until(`document.querySelectorAll("#picture .messages *").length === 0`)
	evaluate[bool](b, "moves = 0, true")
	b.run(write)
	b.until(`document.querySelector(".path")`)
	evaluate[bool](b, "window.since = performance.now(), true")
	b.until("performance.now() - since > 3000") // the replay of the path has ended
	if n := evaluate[int](b, "moves"); n > 0 {
		b.Errorf("the page has moved %d elements", n)
	}
	b.emulate("prefers-reduced-motion", "no-preference")
	b.run(write)
	b.until("moves > 0")
}

// A user signs in with a token and executes statements. No name and no value becomes markup. The page is small.
func TestSQL(t *testing.T) {
	n := startNode(t)
	url, token := n.url, n.token("write")
	b := startBrowser(t)
	b.look(1024, 768, "light")
	b.do(chromedp.Navigate(url))
	b.until(`document.querySelector("#login").open`)
	b.until(`document.activeElement.id === "token"`)
	b.checkAccessibility("the login")
	b.do(chromedp.SendKeys("#token", token+"\r"))
	b.until(`document.querySelector(".node.leader")`)
	const attack = `<img src=x onerror="document.title='attacked'"><script>document.title='attacked'</script>`
	b.run(`create table "` + strings.ReplaceAll(attack, `"`, `""`) + `"("<i>a" text); insert into "` + strings.ReplaceAll(attack, `"`, `""`) + `" values('` + strings.ReplaceAll(attack, "'", "''") + `') returning *`)
	b.until(`document.querySelector("#results td")?.textContent.startsWith("<img") && document.querySelector("#tables a")?.textContent.startsWith("<img")`)
	b.run(`select 'Zürich', "<img src=x onerror=document.title='attacked'>.x" from sqlite_schema s where s.nothing = 1`)
	b.until(`document.querySelector("#results .error mark")`)
	if n := evaluate[int](b, `document.querySelectorAll("main img, main script, main b").length`); n != 0 {
		t.Errorf("%d names or values have become elements", n)
	}
	if title := evaluate[string](b, "document.title"); title != "rsqld" {
		t.Errorf("the title is %q", title)
	}
	b.checkAccessibility("an error")
	checkPath(b)
	checkEditor(b)
	checkExport(b)
	checkKeyboard(b)
	checkWeight(b, url)
}

// pathShare executes a write. It returns the time of its steps, as the node has measured it, divided by the time
// that the browser has measured.
func pathShare(b *browser, write string) float64 {
	b.Helper()
	b.run(write)
	b.until(`document.querySelector(".path")`)
	const at = `document.querySelector(".path .%s").dataset.at`
	answered, received := fmt.Sprintf(at, "answered"), fmt.Sprintf(at, "received")
	return evaluate[float64](b, `(`+answered+` - `+received+`) / document.querySelector(".path table").dataset.took`)
}

// checkPath proves that the steps of a write lie within its request, and that its replay shows the log before it.
func checkPath(b *browser) {
	b.Helper()
	// The replay may be over before the test looks, so the page records it.
	const missing = `document.querySelector("#entries .missing")`
	b.until("!" + missing)
	evaluate[bool](b, `window.replayed = false, new MutationObserver(() => replayed ||= Boolean(`+missing+`))
		.observe(document.querySelector("#entries"), {subtree: true, attributes: true}), true`)
	share := pathShare(b, "create table t(a, b); insert into t values(1, 'x'), (10, 'y'), (9, null)")
	if share <= 0 || share > 1 {
		b.Errorf("the steps of a write take %.3f times as long as the request", share)
	}
	b.until("replayed && !" + missing)
	if n := evaluate[int](b, `document.querySelectorAll(".path tr").length`); n < 7 {
		b.Errorf("a write has %d steps", n)
	}
}

// checkEditor proves that results can be sorted, that a plan appears as a tree, that read-only refuses writes, that a transaction
// stays open between two requests, and that Stop ends a statement.
func checkEditor(b *browser) {
	b.Helper()
	column := `[...document.querySelectorAll("#results td:first-child")].map((c) => c.textContent).join()`
	b.run("select a, b from t order by rowid")
	b.do(chromedp.Click("#results th button"))
	b.until(column + ` === "1,9,10"`)
	b.do(chromedp.SetValue("#text", "select * from t where a in (select a from t)"), chromedp.Click("#explain"))
	b.until(`document.querySelector(".plan li")`)
	b.checkAccessibility("a plan")
	b.do(chromedp.Click("#readonly"))
	b.run("delete from t")
	b.until(`document.querySelector("#results .error")`)
	b.run("select count(*) from t")
	b.until(column + ` === "3"`)
	b.do(chromedp.Click("#readonly"))
	b.run("begin; delete from t")
	b.until(`!document.querySelector("#open").hidden`)
	b.run("rollback; select count(*) from t")
	b.until(`document.querySelector("#open").hidden && ` + column + ` === "3"`)
	b.do(chromedp.SetValue("#text", "with recursive n(x) as (select 1 union all select x+1 from n) select max(x) from n"), chromedp.Click("#run"))
	b.until(`!document.querySelector("#stop").disabled`)
	b.do(chromedp.Click("#stop"))
	b.until(`document.querySelector("#results .error")?.textContent.includes("stopped")`)
	b.do(chromedp.SetValue("#text", ""), chromedp.SendKeys("#text", "sel"))
	b.until(`document.querySelector("#words button")?.textContent === "select"`)
}

// checkExport proves that the history contains the statement, and that the result can be exported.
func checkExport(b *browser) {
	b.Helper()
	b.run("select * from t")
	b.until(`document.querySelectorAll("#history option")[1].value === "select * from t"`)
	b.expect("the file", b.export("#results", "csv"), "\ufeffa,b\r\n1,x\r\n10,y\r\n9,\r\n")
}

// checkKeyboard proves that Enter opens the details of a node, and that Escape closes them.
func checkKeyboard(b *browser) {
	b.Helper()
	const open = `document.querySelector("#details").matches(":popover-open")`
	b.do(chromedp.Focus(".node"), chromedp.KeyEvent("\r"))
	b.until(open + ` && document.activeElement.id === "details"`)
	b.checkAccessibility("the details of a node")
	b.do(chromedp.KeyEvent(kb.Escape))
	b.until("!" + open)
}

// checkWeight proves that the page has less than 150 KB, and loads nothing from other hosts.
func checkWeight(b *browser, url string) {
	b.Helper()
	loaded := b.reload()
	b.Logf("the page has %.0f bytes", loaded.Bytes)
	if loaded.Bytes > 150_000 || len(loaded.Hosts) != 1 || !strings.HasPrefix(url, loaded.Hosts[0]) {
		b.Errorf("the page: %+v", loaded)
	}
}

// load describes what the page has loaded. First is the time of its first picture in milliseconds.
type load struct {
	Bytes float64
	Hosts []string
	First float64
}

func (b *browser) reload() load {
	b.Helper()
	b.do(chromedp.Reload())
	b.until(`document.querySelector(".node.leader")`)
	return evaluate[load](b, `(() => {
		const all = [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")];
		const files = all.filter((e) => !/v1|v3/.test(e.name));
		return {
			bytes: files.reduce((sum, e) => sum + e.decodedBodySize, 0),
			hosts: [...new Set(all.map((e) => new URL(e.name).origin))],
			first: performance.getEntriesByName("first picture")[0].startTime,
		};
	})()`)
}

// Ctrl-Enter, Run and Explain use only the selection if there is one.
func TestSelection(t *testing.T) {
	n := startNode(t)
	url, token := n.url, n.token("write")
	b := startBrowser(t)
	b.look(1024, 768, "light")
	b.do(chromedp.Navigate(url))
	b.until(`document.querySelector("#login").open`)
	b.do(chromedp.SendKeys("#token", token+"\r"))
	b.until(`document.querySelector(".node.leader")`)
	b.run("create table b(a); insert into b values(1), (2)")
	const first, idle = "select count(*) from b;", `!document.querySelector("#run").disabled`
	const cell, label = `document.querySelector("#results td")?.textContent`, `document.querySelector("#run").textContent`
	selectRange := func(from, to int) {
		evaluate[bool](b, fmt.Sprintf(`document.querySelector("#results").replaceChildren(), document.querySelector("#text").setSelectionRange(%d, %d), true`, from, to))
	}
	b.do(chromedp.SetValue("#text", first+"\ndelete from b;"), chromedp.Focus("#text"))
	selectRange(0, len(first))
	b.until(label + ` === "Run selection"`)
	b.do(chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierCtrl)))
	b.until(cell + ` === "2" && ` + idle)
	selectRange(0, len(first))
	b.do(chromedp.Click("#run"))
	b.until(cell + ` === "2" && ` + idle)
	b.do(chromedp.Click("#explain"))
	b.until(`document.querySelectorAll("#results > *").length === 1 && document.querySelector(".plan li") && ` + idle)
	selectRange(len(first), len(first)+1) // only the line end: nothing runs
	b.do(chromedp.Click("#run"))
	selectRange(0, 0)
	b.until(label + ` === "Run" && ` + idle)
	b.do(chromedp.Click("#run"))
	b.until(cell + ` === "2" && document.querySelector("#results .done")?.textContent === "2 rows changed."`)
}
