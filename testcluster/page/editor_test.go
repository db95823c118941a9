package page

import (
	"strings"
	"testing"
)

// The editor exports exact values, gives the hints of the shell, and is on the first screen of its view on a phone.
func TestEditor(t *testing.T) {
	n := startNode(t)
	n.sql("create table users(name, city); create table artist(name, city, born)")
	b := n.signIn("write")
	checkFormats(b)
	b.run("select 1 as id, 2 as id, 3 as id_2, 4 as id")
	b.expect("equal names", b.export("#results", "json"), `[{"id":1,"id_3":2,"id_2":3,"id_4":4}]`+"\n")
	for _, sql := range []string{
		"select nme from users", "select * from usres", "selct 1", "select lenght('a')", "select now()", "select * from pg_tables",
		"insert into users(ctiy) values(1)", "select u.nam from users u", "crea table t(a)",
		`select nme from "Users"`, "select nme, 'artist' from [users]",
		"select nme from artist", "select bron from users",
	} {
		printed, err := n.command(sql+";\n", "sql")
		_, hint, found := strings.Cut(printed, "hint: ")
		if err == nil || !found {
			t.Fatalf("%s: the shell has no hint: %s", sql, printed)
		}
		b.run(sql)
		b.shows("#results .hint", strings.TrimSpace(hint))
	}
	b.inspect("overview")
	b.look(390, 660, "light")
	if !evaluate[bool](b, `document.querySelector("#cluster").offsetTop < document.querySelector("#sql").offsetTop`) {
		b.Error("on a phone, the overview does not begin with the cluster")
	}
	evaluate[string](b, `location.hash = "#sql"`)
	b.until(`document.body.dataset.view === "sql"`)
	if bottom := evaluate[float64](b, `document.querySelector("#run").getBoundingClientRect().bottom + scrollY`); bottom > 660 {
		t.Errorf("on a phone, the editor ends after %v pixels", bottom)
	}
	b.look(1366, 768, "light")

	// An export does not repeat a write, sees the open transaction, and saves nothing after an error.
	const numbers = "with recursive n(i) as (select 1 union all select i + 1 from n where i < 12000) "
	lines := func() int { return strings.Count(b.export("#results", "csv"), "\n") - 1 }
	b.run("begin; " + numbers + "insert into users(name) select i from n returning name")
	returned := lines()
	b.run("select name from users")
	if selected := lines(); returned != 12000 || selected != 12000 {
		t.Errorf("the files have %d and %d rows", returned, selected)
	}
	b.run("commit; select iif(b.rowid < 5, a.name, abs(-9223372036854775803 - b.rowid)) from users b cross join users a")
	b.click("#results [data-format=csv]")
	b.shows("#results .export", "Nothing was exported: integer overflow")
	b.run("select cast(x'4bf66c6e' as text) as city")
	b.click("#results [data-format=json]")
	b.shows("#results .export", "Nothing was exported: column city of row 1 has text that is not UTF-8")
	b.run("select 1 as n, 'x;=1;' || char(10) || ' @a' as t")
	b.expect("the inner formulas", b.export("#results", "csv"), "\ufeffn,t\r\n1,\"x;'=1;\n' @a\"\r\n")
}

func TestEditorStopsAtError(t *testing.T) {
	n := startNode(t)
	n.sql("create table c(email not null); insert into c values('kept')")
	b := n.signIn("write")
	b.run("begin; insert into c values(null); drop table c; commit")
	b.shows("#results .skipped", "Skipped 2 statements after the error. A transaction is open")
	b.run("rollback; select * from c; select nothing from c; drop table c")
	b.shows("#results .skipped", "Skipped 1 statement after the error. No transaction is open")
	b.shows("#results td", "kept")
}

// Explain executes nothing, and every statement has an answer that says what has happened.
func TestExplain(t *testing.T) {
	n := startNode(t)
	n.sql("create table parent(id integer primary key); create table child(id references parent)")
	b := n.signIn("write")
	for _, sql := range []string{
		"pragma foreign_keys=off;", "-- load\npragma foreign_keys=off; insert into child values(1)",
		"create table t(a)",
	} {
		b.enter("#text", 0, sql)
		b.click("#explain")
		b.shows("#results", "This statement has no query plan. It was not executed.")
		b.until(`!document.querySelector("#run").disabled`)
		b.answers("insert into child values(1)", "FOREIGN KEY constraint failed")
	}
	b.run("update child set id = 2")
	b.shows("#results .done", "0 rows changed.")
	for _, sql := range []string{"begin", "create table later(a)", "commit"} {
		b.answers(sql, "")
	}
	b.shows("#tables", "later")
}

// A text uses the free room, and each value can be seen whole.
func TestWholeValues(t *testing.T) {
	b := startNode(t).signIn("read")
	b.view("sql")
	const isCut = `[...document.querySelectorAll("#results td")].some((e) => e.scrollWidth > e.clientWidth)`
	b.run("select printf('%.120c', 'x')")
	b.until("!" + isCut)
	b.run("select printf('%.900c', 'x') as long, zeroblob(300) as bytes, 12345 as number")
	b.until(isCut)
	b.click("#results .whole input")
	b.shows("#results td.blob", "x'"+strings.Repeat("00", 300)+"'")
	b.until("!" + isCut)
	b.inspect("whole")
}

// checkFormats proves that no text becomes a formula in a CSV file, and that both formats keep all values apart.
func checkFormats(b *browser) {
	b.Helper()
	b.run(`select column1 as "=a", 1 as n from (values ('=1+1'), ('+1'), ('-1'), ('@a'), (char(9)), (char(13)), ('a="b",' || char(10)), (''), (null),
		(-1), (-1.0), (9223372036854775807), (zeroblob(25)))`)
	blob := strings.Repeat("00", 25)
	b.expect("the CSV file", b.export("#results", "csv"), "\ufeff'=a,n\r\n"+strings.Join([]string{
		"'=1+1", "'+1", "'-1", "'@a", "\"'\t\"", "\"'\r\"", "\"a=\"\"b\"\",\n\"", `""`, "", "-1", "-1.0",
		"'9223372036854775807", "X'" + blob + "'",
	}, ",1\r\n")+",1\r\n")
	b.expect("the JSON file", b.export("#results", "json"), `[{"=a":`+strings.Join([]string{
		`"=1+1"`, `"+1"`, `"-1"`, `"@a"`, `"\t"`, `"\r"`, `"a=\"b\",\n"`, `""`, "null", "-1", "-1.0", "9223372036854775807", `"` + blob + `"`,
	}, `,"n":1},`+"\n"+`{"=a":`)+`,"n":1}]`+"\n")
}
