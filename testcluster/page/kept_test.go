package page

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// The switch read-only and the level outlast a reload, and apply to the view of the data.
func TestSwitchesLast(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(n); insert into t values(1)")
	b := n.signIn("write")
	b.click("#readonly")
	b.do(chromedp.SendKeys("#level", "st"))
	b.reloadEditor()
	b.holds("#level", "strong")
	b.run("delete from t")
	b.shows("#results .error", "the request was sent as read-only")
	b.browse("t")
	b.edit(1)
	b.refusesChanges("read-only")
	b.click("#add")
	b.refusesChanges("read-only")
	b.expect("the rows", n.sql("select n from t"), "1")

	b.do(chromedp.Click("#data #readonly"))
	b.edit(1)
	b.click("#delete")
	b.submit("deleted")
}

// Nothing of a user remains for the next one, whether the first has signed out or has lost the token.
func TestNextUser(t *testing.T) {
	const secret = "hunter2"
	n := startNode(t)
	n.sql("create table t(n); insert into t values(1)")
	b := n.signIn("write")
	work := func() {
		b.run("select '" + secret + "'")
		b.enter("#text", 0, "-- draft "+secret)
		b.browse("t")
		b.filter(0, secret)
	}
	isClean := func() {
		t.Helper()
		b.settle()
		all := evaluate[string](b, `JSON.stringify([sessionStorage, localStorage, location.href,
			document.body.outerHTML, [...document.querySelectorAll("input, textarea")].map((e) => e.value)])`)
		if at := strings.Index(all, secret); at >= 0 {
			t.Errorf("the next user finds %s", all[max(0, at-80):at+len(secret)])
		}
	}
	work()
	b.clickAndLoad("#account button")
	b.until(`document.querySelector("#login").open`)
	b.enter("#token", 0, "12€")
	b.click("#credential button")
	b.shows("#refusal", "This is not a token, because it contains “€”")
	b.enter("#token", 0, n.token("read"))
	b.click("#credential button")
	isClean()

	b.view("sql")
	work()
	b.mayFail.Store(true)
	n.must("user", "remove", "read-user")
	b.until(`document.querySelector("#login").open`)
	b.enter("#token", 0, n.token("admin"))
	b.clickAndLoad("#credential button")
	isClean()
}

// In a demo, a lesson keeps the draft, and other users can sign in.
func TestDemoUsers(t *testing.T) {
	const draft = "select 'my draft'"
	b := startBrowser(t)
	b.look(1440, 900, "light")
	b.do(chromedp.Navigate(startDemo(t, "1")))
	b.until(`document.querySelector(".node.leader")`)
	b.do(chromedp.SendKeys("#text", draft))
	b.click(".choices button:nth-child(6)")
	b.click(".steps .now button")
	b.shows("#results td.text", "written before the power failure")
	b.do(chromedp.SendKeys("#history", kb.ArrowDown+kb.ArrowDown))
	b.holds("#text", draft)

	token := evaluate[string](b, `import("/console/api.js")
		.then((api) => api.request("/v1/users/anna", {body: {role: "read", database: "*"}}))
		.then((response) => response.json()).then((user) => user.token)`)
	b.clickAndLoad("#account button")
	b.until(`document.querySelector("#login").open`)
	b.enter("#token", 0, token)
	b.click("#credential button")
	b.until(`document.querySelector(".node.leader") && !document.querySelector("#login").open`)
	b.answers("select count(*) from lesson", "1")
}

// Neither the history nor a reload loses a draft, and Ctrl-Z returns to it.
func TestDraft(t *testing.T) {
	const draft = "select 'my draft'"
	n := startNode(t)
	n.sql("create table t(n)")
	b := n.signIn("read")
	b.run("select 1")
	b.run("select 2")
	b.do(chromedp.SetValue("#text", ""), chromedp.SendKeys("#text", draft))
	b.reloadEditor()
	b.holds("#text", draft)
	b.do(chromedp.SendKeys("#text", kb.End+"!"), chromedp.SendKeys("#history", kb.ArrowDown))
	b.holds("#text", "select 2")
	b.do(chromedp.Focus("#text"), chromedp.KeyEvent("z", chromedp.KeyModifiers(kb.ModifierCtrl)))
	b.holds("#text", draft+"!")

	b.do(chromedp.SendKeys("#text", kb.End+"!"), chromedp.Focus("#history"))
	for _, step := range [][2]string{
		{kb.ArrowDown, draft + "!"}, {kb.ArrowDown, "select 2"}, {kb.ArrowUp, draft + "!"}, {kb.ArrowUp, draft + "!!"},
	} {
		b.do(chromedp.KeyEvent(step[0]))
		b.holds("#text", step[1])
	}
}
