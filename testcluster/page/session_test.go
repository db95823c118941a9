package page

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// values selects the state of a session, apart from its transaction.
const values = "select (select * from pragma_foreign_keys), (select * from pragma_legacy_alter_table), last_insert_rowid(), changes(), total_changes()"

// answers runs a text, and compares its errors and the rows of its results, which have | between values and ; between rows.
func (b *browser) answers(sql, want string) {
	b.Helper()
	b.run(sql)
	b.expect(sql, evaluate[string](b, `[...document.querySelectorAll("#results .result tbody tr, #results .error > :first-child")]
		.map((e) => e.cells ? [...e.cells].map((c) => c.textContent).join("|") : e.textContent).join(";")`), want)
}

// badge compares what the page says about the transaction. The database can be changed only without one.
func (b *browser) badge(want string) {
	b.Helper()
	b.expect("the badge", evaluate[string](b, `document.querySelector("#open:not([hidden])")?.textContent ?? ""`), want)
	if locked := evaluate[bool](b, `document.querySelector("#database").disabled`); locked != (want != "") {
		b.Errorf("with the badge %q, the selector of databases is disabled: %v", want, locked)
	}
}

const (
	openBadge   = "transaction open"
	failedBadge = "transaction failed: run ROLLBACK"
	notExecuted = " This statement was not executed. Run ROLLBACK to continue."
)

// stop runs a statement that does not end, and stops it when the node has had the request for a second.
func (b *browser) stop(sql string) {
	b.Helper()
	b.do(chromedp.SetValue("#text", sql))
	b.click("#run")
	b.shows("#results", "Running for")
	b.click("#stop")
	b.shows("#results .error", "The statement was stopped.")
	b.until(`!document.querySelector("#run").disabled`)
}

func (b *browser) reloadEditor() {
	b.Helper()
	b.do(chromedp.Reload())
	b.until(`document.querySelector("#tables a")`)
}

// Pragmas, counters and savepoints last across runs and transactions, and the badge shows what the node reports.
func TestSessionState(t *testing.T) {
	n := startNode(t)
	n.sql(`create table parent(id integer primary key); create table child(parent references parent on delete cascade);
		insert into parent values(41); insert into child values(41)`)
	n.must("database", "create", "shop")
	b := n.signIn("write")
	b.answers("pragma foreign_keys=off", "")
	b.badge("")
	b.answers("begin; commit; begin; rollback; "+values, "0|0|0|0|0")
	b.answers("pragma legacy_alter_table=on; insert into parent values(null); insert into child values(last_insert_rowid()); select * from child", "41;42")
	b.answers("/* first */ BeGiN; insert into parent values(50), (51); savepoint s; delete from child; rollback\n to s; select count(*) from child", "2")
	b.badge(openBadge)
	b.answers("-- last\nEND; "+values, "0|1|51|2|6")
	b.badge("")
	b.answers("savepoint a; savepoint b; release b", "")
	b.badge(openBadge)
	b.answers("release a; begin; insert or rollback into parent values(41)", "UNIQUE constraint failed: parent.id")
	b.badge("")

	b.choose("shop")
	b.answers(values, "1|0|0|0|0")
	b.choose("default")
	b.reloadEditor()
	b.answers("delete from parent; select count(*) from child; "+values, "2;0|1|51|4|10")

	b.answers("begin", "")
	duplicate := newTab(t, b.ctx)
	duplicate.prepare(`Object.assign(sessionStorage, ` + evaluate[string](b, "JSON.stringify(sessionStorage)") + `)`)
	duplicate.do(chromedp.Navigate(n.url))
	duplicate.until(`document.querySelector("#tables a")`)
	duplicate.answers(values, "1|0|0|0|0")
	duplicate.badge("")
}

// The node refuses writes while the switch is on, in each state of the session and if a query is executed again.
func TestReadOnly(t *testing.T) {
	const refused = "attempt to write a readonly database: the request was sent as read-only"
	n := startNode(t)
	n.sql("create table t(n); insert into t values(1)")
	b := n.signIn("write")
	for _, state := range []string{"select 1 where 0", "pragma foreign_keys=off", "begin", "savepoint s; insert into t values(2)"} {
		b.answers(state, "")
		b.click("#readonly")
		for _, write := range []string{"delete from t", "with x as (select 1) delete from t returning n", "drop table t", "pragma user_version=1"} {
			b.answers(write, refused)
		}
		b.click("#readonly")
	}
	b.answers("commit; select n from t", "1;2")
	b.click("#readonly")
	b.answers("begin; select count(*) from t; delete from t", "2;"+refused)
	b.shows("#results .hint", "the switch read-only")
	b.click("#readonly")
	b.answers("insert into t values(3); commit; select n from t", "1;2;3")

	// The text of the export is replaced on its way, as if the page had taken a write for a query.
	b.run("with recursive n(i) as (select 1 union all select i + 1 from n where i < 12000) select i from n")
	evaluate[bool](b, `((real) => (window.fetch = (url, o) => real(url, {...o, body: o.body?.replace(/with recursive[^"]*/, "delete from t")}), true))(fetch)`)
	b.click("#results [data-format=csv]")
	b.shows("#results .export", refused)
	b.expect("the rows", n.sql("select count(*) from t"), "3")
}

// A transaction outlasts a pause longer than that of libSQL clients, a stopped query and a cut result. It yields to a writer.
func TestIdleTransaction(t *testing.T) {
	const endless = "with recursive n(i) as (select 1 union all select i + 1 from n) "
	n := startNode(t)
	n.sql("create table t(n)")
	b := n.signIn("write")
	b.answers("begin; insert into t values(1)", "")
	b.stop(endless + "select max(i) from n")
	b.run(endless + "select i, zeroblob(200) from n limit 30000")
	b.shows("#results .foot", "More than 10,000 rows")
	time.Sleep(11 * time.Second) // the node is another process, and has no virtual time
	b.badge(openBadge)
	b.answers("commit; begin; insert into t values(2)", "")

	n.sql("insert into t values(3)")
	for range 2 {
		b.run("insert into t values(4)")
		b.shows("#results .error", "it was idle while others waited")
		b.shows("#results .hint", "run ROLLBACK")
		b.badge(failedBadge)
	}
	b.answers("rollback; select n from t", "1;3")
	b.badge("")
}

// After the loss of a transaction nothing is executed until it is ended, and the pragmas and counters remain.
func TestLostTransaction(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(n)")
	b := n.signIn("write")
	b.mayFail.Store(true)
	b.answers("pragma foreign_keys=off", "")
	for _, c := range []struct {
		lose func()
		why  string
	}{
		{b.reloadEditor, "The transaction was rolled back, because the page was loaded again."},
		{func() {
			b.stop("insert into t with recursive n(i) as (select 1 union all select i + 1 from n) select max(i) from n")
		}, "The transaction has ended with a statement that got no answer."},
		{n.restart, "The transaction was rolled back, because its node has stopped."},
	} {
		b.answers("begin; insert into t(rowid) values(7)", "")
		c.lose()
		for range 2 {
			b.answers("insert into t values(1)", c.why+notExecuted)
			b.badge(failedBadge)
		}
		b.answers("commit", c.why+" There is no transaction to commit any more.")
		b.badge("")
		b.answers("select count(*), last_insert_rowid() from t; pragma foreign_keys", "0|7;0")
	}
	b.answers("begin; insert into t values(1)", "")
	n.restart()
	b.answers("rollback; select count(*) from t; pragma foreign_keys", "0;0")
}
