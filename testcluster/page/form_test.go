package page

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// An edit at both ends of a text keeps all bytes between them.
func TestFormKeepsBytes(t *testing.T) {
	stored := []string{
		"610D0A620A63", "610D62", "610D0A62", "610A62", "0D", "4DE46C", "5C725C7845340D5C", "EFBFBD", "EFBBBF00FF", "F09F9880F09F98C3A4EDA080C080",
	}
	n := startNode(t)
	n.sql("create table t(v text); insert into t values(cast(x'" + strings.Join(stored, "' as text)), (cast(x'") + "' as text))")
	b := n.signIn("write")
	b.browse("t")
	for i, hex := range stored {
		b.edit(i + 1)
		b.enter("#row textarea", 0, "ä"+evaluate[string](b, `document.querySelector("#row textarea").value`)+"!")
		b.submit("changed")
		b.expect("the edited text", n.sql(fmt.Sprint("select hex(v) from t where rowid = ", i+1)), "C3A4"+hex+"21")
	}
	b.edit(6)
	b.shows("#row .note", "not UTF-8")
	b.enter("#row textarea", 0, `C:\dir`)
	b.shows("#statement", `v: enter a backslash as \\.`)
}

// The form takes only that for a number which keeps its characters, and names a conversion that it cannot prevent.
func TestFormGuesses(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(v, price decimal(8, 2), phone string)")
	b := n.signIn("write")
	b.browse("t")
	for _, typed := range []string{"+4915112345678", "1.10", "1e5", "-007", " 5", "-5", "2.5"} {
		b.click("#add")
		b.enter("#row textarea", 0, typed)
		b.submit("added")
	}
	b.expect("the values", n.sql("select group_concat(quote(v)) from t"), "'+4915112345678','1.10','1e5','-007',' 5',-5,2.5")
	b.click("#add")
	b.enter("#row textarea", 1, "12,50")
	b.shows("#statement", "price: enter a number")
	b.enter("#row textarea", 2, "+49151")
	b.shows("#row .field:nth-child(3) .note", "stored as the number 49151")
}

// Escape closes only a form without changes. On a phone, the statement leaves the room to the fields.
func TestFormKeepsChanges(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(a, b, c, d, e, f, g, h, i, j, k, l, m, n); insert into t(a, b) values(1, 2)")
	b := n.signIn("write")
	b.browse("t")
	b.edit(1)
	b.do(chromedp.KeyEvent(kb.Escape))
	b.until(`!document.querySelector("#row")`)
	b.edit(1)
	b.enter("#row textarea", 1, "20")
	b.do(chromedp.KeyEvent(kb.Escape), chromedp.KeyEvent(kb.Escape), chromedp.KeyEvent(kb.Escape))
	b.shows("#row[open] #question", "Discard your changes?")
	b.inspect("question")
	b.look(390, 660, "dark")
	b.expect("the preview", evaluate[string](b, `document.querySelector("#statement").innerText`), "Statement: set b = 20")
	b.leaveForm()
	b.expect("the value", n.sql("select b from t"), "2")
}

// A filter compares dates and times with the beginning of one, and numbers with numbers.
func TestFilterDates(t *testing.T) {
	n := startNode(t)
	n.sql(`create table t(at datetime, untyped, clock time);
		insert into t values('2023-12-31 23:59', '2023-12-31', '09:30'), ('2024-01-01', '2024-01-01', '12:15'), (900, 900, 9), (10000, 10000, 100)`)
	b := n.signIn("read")
	b.browse("t")
	rows := strings.Split(b.rows(), "\n")
	for column, bound := range []string{"2024", "2024", "12"} {
		b.filter(column, ">= "+bound)
		b.expect(">= "+bound, b.rows(), rows[1]+"\n"+rows[3])
		b.filter(column, "< "+bound)
		b.expect("< "+bound, b.rows(), rows[0]+"\n"+rows[2])
		b.filter(column, "")
	}
}

// A second Enter on Add row inserts nothing. Only the button inserts the defaults.
func TestEnterNeedsChange(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(v)")
	b := n.signIn("write")
	b.browse("t")
	b.do(chromedp.Focus("#add"), chromedp.KeyEvent(kb.Enter))
	b.until(`document.activeElement.matches("#row textarea")`)
	// Unlike a keyboard, chromedp would type the line break although the page has refused its key.
	if !evaluate[bool](b, `document.activeElement
		.dispatchEvent(new KeyboardEvent("keydown", {key: "Enter", bubbles: true})),
		document.querySelector("#save").matches(":enabled")`) {
		t.Fatal("Enter has submitted a form without changes")
	}
	b.submit("added")
	b.expect("the rows", n.sql("select count(*) from t"), "1")
}
