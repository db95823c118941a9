package compared

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

var seed = flag.Uint64("seed", 1, "the seed of TestHeadsAreSQLites")

const headSchema = `create table t(a, b); create table "main"(a, b); create table "replace"(a, b);
	create table "if"(a, b); create table "a.""b"(a, b); create table ""(a, b); create temp table t(a, b);
	create index i on main(a); create view v as select 1; create trigger g after delete on main begin select 1; end`

// headForms are patterns of statements. Braces enclose alternatives.
var headForms = func() []string {
	const (
		with = "{||with {|recursive} {x|replace|[insert]} {|(a)} as {|not materialized} (select (')') from t) " +
			"{|, y as (values(1))}} "
		schema = " {||main .|`MAIN`.|'main'.|temp.} "
		name   = `{t|T|'t'|[t]|main|replace|if|"a.""b"|""} `
		table  = schema + name
		fresh  = " {|if not exists}" + schema + "{n|[on]|temp|'n''n'} "
		value  = "{on|DELETE|'a''b'|''|[x]|1|- 1|+ 2.5|0x10}"
	)
	return []string{
		with + "{insert|REPLACE|insert or replace|Insert or fail} into" + table + "{default values|(a) select 1}",
		with + "update {|or ignore|or replace}" + table + "set a = 1",
		with + "delete from" + table + "{|where a returning b}",
		with + "{select replace(1, 2, 3)|values(1)}",
		"create {|temp|temporary} {table|view}" + fresh + "as select 1",
		"create virtual table" + fresh + "using fts5(a)",
		"create {|unique} index" + fresh + "on " + name + "(a)",
		"create {|temp} trigger" + fresh + "{insert|after update of a, [on]} on" + table + "begin delete from t; end",
		"drop table {|if exists}" + table,
		"drop {index main.i|view if exists v|trigger 'g'}",
		"alter table" + table + "{rename to n|rename a to c|add c}",
		"pragma" + schema + "{foreign_keys|'User_Version'} {|= " + value + "|== 1|( " + value + " )}",
	}
}()

var innermostChoice = regexp.MustCompile(`\{[^{}]*\}`)

// spell returns a statement of a form.
func spell(random *rand.Rand, form string) string {
	text := strings.ReplaceAll("{|;} "+form+"{|;|; drop table t}", " ", "{ | |\n|/*(;*/|--into\n}")
	for strings.Contains(text, "{") {
		text = innermostChoice.ReplaceAllStringFunc(text, func(choice string) string {
			alternatives := strings.Split(choice[1:len(choice)-1], "|")
			return alternatives[random.IntN(len(alternatives))]
		})
	}
	return text
}

// operations contains what the authorizer reports for a verb and its object.
var operations = map[string][]sqlite.Op{
	"insert": {sqlite.OpInsert}, "replace": {sqlite.OpInsert}, "update": {sqlite.OpUpdate}, "delete": {sqlite.OpDelete},
	"pragma": {sqlite.OpPragma}, "alter table": {sqlite.OpAlterTable},

	"create table":   {sqlite.OpCreateTable, sqlite.OpCreateTempTable, sqlite.OpCreateVTable},
	"create index":   {sqlite.OpCreateIndex, sqlite.OpCreateTempIndex},
	"create view":    {sqlite.OpCreateView, sqlite.OpCreateTempView},
	"create trigger": {sqlite.OpCreateTrigger, sqlite.OpCreateTempTrigger},
	"drop table":     {sqlite.OpDropTable, sqlite.OpDropTempTable},
	"drop index":     {sqlite.OpDropIndex},
	"drop view":      {sqlite.OpDropView},
	"drop trigger":   {sqlite.OpDropTrigger},
}

// headChecker compares heads with the actions that SQLite's authorizer reports.
type headChecker struct {
	conn *sqlite.Conn
	// actions are the operations of the statement itself, without its changes of SQLite's own tables.
	actions []sqlite.Action
}

func newHeadChecker(t testing.TB) *headChecker {
	c := &headChecker{conn: plainSQLite(t)}
	if err := c.conn.Exec(headSchema); err != nil {
		t.Fatal(err)
	}
	c.conn.SetAuthorizer("head", func(a sqlite.Action) sqlite.Decision {
		if a.Op == sqlite.OpAlterTable {
			a.DB, a.Arg1 = a.Arg1, a.Arg2
		}
		for _, ops := range operations {
			if slices.Contains(ops, a.Op) && !c.conn.Nested() && !strings.HasPrefix(a.Arg1, "sqlite_") {
				c.actions = append(c.actions, a)
			}
		}
		return sqlite.Decision{Ignored: a.Op == sqlite.OpPragma} // it would take effect at once
	})
	return c
}

// check reports whether SQLite accepts the statement.
func (c *headChecker) check(t *testing.T, text string) bool {
	h := sqltext.ParseHead(text)
	c.actions = nil
	stmt, _, err := c.conn.Prepare(text)
	if err != nil || stmt == nil {
		return false
	}
	defer stmt.Release()
	ops := operations[sqltext.FoldName(strings.TrimSpace(h.Verb.Text+" "+h.Object.Text))]
	var agrees bool
	switch {
	case stmt.IsExplain() != 0:
		agrees = h.Verb.Is("explain") && !h.HasName
	case len(c.actions) == 0:
		agrees = ops == nil || h.IsConditional || strings.HasPrefix(sqltext.FoldName(h.Name), "sqlite_")
	default:
		agrees = slices.Contains(ops, c.actions[0].Op) && hasArguments(h, c.actions[0])
	}
	if !agrees {
		t.Fatalf("%q has the head %+v, and for SQLite the actions %+v", text, h, c.actions)
	}
	return true
}

func hasArguments(h sqltext.Head, a sqlite.Action) bool {
	same := func(a, b string) bool { return sqltext.FoldName(a) == sqltext.FoldName(b) }
	isNamed, inSchema := h.HasName && same(h.Name, a.Arg1), h.Schema == "" || same(h.Schema, a.DB)
	switch a.Op {
	case sqlite.OpPragma:
		return isNamed && same(h.Schema, a.DB) && h.Value == a.Arg2 && h.HasValue == a.HasArg2
	case sqlite.OpCreateIndex, sqlite.OpCreateTempIndex:
		return isNamed && inSchema && same(h.Table, a.Arg2)
	case sqlite.OpCreateTrigger, sqlite.OpCreateTempTrigger: // SQLite reports the schema of the table
		return isNamed && same(h.Table, a.Arg2)
	}
	return isNamed && inSchema
}

func TestHeadsAreSQLites(t *testing.T) {
	const spellings = 300
	c, random := newHeadChecker(t), rand.New(rand.NewPCG(*seed, 0))
	for _, form := range headForms {
		accepted := 0
		for range spellings {
			if c.check(t, spell(random, form)) {
				accepted++
			}
		}
		if accepted < spellings/4 {
			t.Errorf("SQLite accepts only %d spellings of %s", accepted, form)
		}
	}
}

func FuzzParseHead(f *testing.F) {
	c, random := newHeadChecker(f), rand.New(rand.NewPCG(1, 0))
	for _, form := range append(headForms, "explain delete from t", "with x as (", "create index i", "pragma a(") {
		f.Add(spell(random, form))
	}
	f.Fuzz(func(t *testing.T, text string) { c.check(t, text) })
}

// The authorizer does not report these parts.
func TestHeadDetails(t *testing.T) {
	type details struct {
		modifier, name, newName, tail string
		isConditional, hasNewName     bool
	}
	for text, want := range map[string]details{
		"insert or ignore into main.t(a) values(1)":   {modifier: "ignore", name: "t", tail: "(a) values(1)"},
		"create unique index if not exists i on t(a)": {modifier: "unique", name: "i", tail: "(a)", isConditional: true},
		"drop table t":                       {name: "t"},
		"alter table main.t rename to [a b]": {name: "t", newName: "a b", hasNewName: true},
		"alter table t rename [to] to b":     {name: "t", tail: "rename [to] to b"},
		"analyze main.t":                     {name: "t"},
		"reindex; select 1":                  {tail: "select 1"},
		"pragma cache_size(-1); select 1":    {name: "cache_size", tail: "select 1"},
	} {
		h := sqltext.ParseHead(text)
		got := details{h.Modifier.Text, h.Name, h.NewName, h.Tail.Rest(), h.IsConditional, h.HasNewName}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
	const write = "with x as (select 1) insert into `main`.`T` select * from x"
	if n := testing.AllocsPerRun(10, func() { sqltext.ParseHead(write) }); n > 0 {
		t.Errorf("got %v allocations", n)
	}
}

// A value turns a pragma on if it does so in SQLite.
func FuzzTurnsOn(f *testing.F) {
	for value := range strings.FieldsSeq("ON 'yes' [true] off full '' 0 1 +2 -1 010 0.9 1e3 256 0X1f '0x' 4294967297") {
		f.Add(value)
	}
	conn := plainSQLite(f)
	if err := conn.Exec("begin"); err != nil { // a commit would reset the pragma
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, value string) {
		text, _ := sqltext.Split("pragma defer_foreign_keys = " + value)
		got := sqltext.ParseHead(text).TurnsOn()
		if conn.Exec(text) == nil && got != conn.DeferForeignKeys() {
			t.Errorf("%s: got %t", text, got)
		}
	})
}
