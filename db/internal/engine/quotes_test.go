package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
)

// quotedSchema has strings in double quotes in each kind of definition, as old files do.
const quotedSchema = `create table note(id integer primary key, body check (body <> "secret"), kind default "plain");
	create index shown on note(body) where kind <> "hidden";
	create view books as select id, body, "book" as label from note;
	create table log(what); create trigger added after insert on note begin insert into log values ("added"); end;
	insert into note(body) values ('a'), ('b')`

func withQuotedSchema(t *testing.T, version uint32) (*Engine, *log) {
	e, l := foundedAt(t, version)
	l.must(e, quotedSchema)
	return e, l
}

// A misspelled column is an error in every part of a statement, also beside a definition that has such strings.
func TestMisspelledColumns(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, model.NewestVersion)
	const content = "select (select json_group_array(body) from note), (select count(*) from log)"
	before := rowsOf(t, e, content)
	for _, sql := range []string{
		`delete from note where "gone" is not null`,
		`update note set body = lower("gone")`,
		`insert into note(body) values ("gone")`,
		`insert into note(body) values ('c'), ("gone")`,
		`insert into note(body) select "gone" from books`,
		`insert into note(id) values (1) on conflict do update set body = "gone"`,
		`insert into note(body) values ('c') returning "gone"`,
		`delete from note where id in (select id from books where "gone" <> "label")`,
		`with x as (select "gone" a) delete from note where body <> (select a from x)`,
		`create table copy as select "gone" from books`,
		`select "gone" from note`,
		`select "id" from "books" order by "gone"`,
		`select count(*) from books join note using (id) group by "gone"`,
		`explain select "gone" from books`,
	} {
		x := l.begin(e)
		_, inTransaction := x.try(sql)
		x.Kill(model.ErrTransactionOver)
		answers := []string{fmt.Sprint(l.run(e, sql).Err), fmt.Sprint(inTransaction)}
		if strings.HasPrefix(sql, "select") {
			answers = append(answers, readWith(t, e, 0, sql))
		}
		for _, answer := range answers {
			if !strings.Contains(answer, `no such column: "gone"`) || !strings.Contains(answer, "quoted_strings=on") {
				t.Errorf("%s: %s", sql, answer)
			}
		}
	}
	if after := rowsOf(t, e, content); after != before {
		t.Errorf("the rows have changed from %s to %s", before, after)
	}
}

// Definitions from before version 11 keep their strings, also in statements with quoted names and after ALTER TABLE.
func TestDefinitionsKeepTheirStrings(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, uint32(model.StrictQuotes)-1)
	l.must(e, `insert into note(body) values ("c")`)
	l.switchTo(uint32(model.StrictQuotes))
	l.mustSet(e.set)
	l.must(e, `insert into "note"("body") values ('d')`, `alter table "note" add "extra"`,
		`alter table "note" rename "extra" to "more"`, `alter table "note" drop "more"`, `reindex "note"`)
	const query = `select max("body"), "label", (select count(*) from "log" where "what" = 'added') from "books"`
	if got := rowsOf(t, e, query); got != "d|book|4" {
		t.Errorf("got %s", got)
	}
}

// A reader that has compiled a statement notices that its column is gone.
func TestDroppedColumnIsNoString(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{MaxReaders: 1}), newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a, b, c); insert into t values (1, 2, 3)")
	for column, query := range map[string]string{"b": `select "b" from t`, "c": `select a from t where "c" = 3`} {
		readWith(t, e, 0, query)
		l.must(e, "alter table t drop "+column)
		for range 2 {
			if got := readWith(t, e, 0, query); !strings.Contains(got, "no such column") {
				t.Errorf("%s returns %q", query, got)
			}
		}
	}
}

// The pragma of a session overrides the setting, except for its value off.
func TestQuotedStringsOfSession(t *testing.T) {
	t.Parallel()
	for setting, lenient := range map[string]map[string]bool{
		"schema": {"": false, "on": true, "off": false},
		"on":     {"": true, "on": true, "off": false},
		"off":    {"": false, "on": false, "off": false},
	} {
		e, l := openEngine(t, Config{MaxReaders: 1}), newLog(t)
		l.bootstrap(map[string]string{"sql.quoted_strings": setting})
		l.must(e, "create table t(a)")
		for pragma, want := range lenient {
			l.session = new(model.SessionValues)
			if pragma != "" {
				l.session = l.must(e, "pragma quoted_strings="+pragma).Session
			}
			switches := l.session.Switches
			writes := l.run(e, `insert into t values ("x")`).Err == nil
			reads, shown := readWith(t, e, switches, `select "x"`) == "x", readWith(t, e, switches, "pragma quoted_strings")
			if writes != want || reads != want || (shown == "1") != want {
				t.Errorf("setting %s, pragma %q: writes %t, reads %t, shows %s", setting, pragma, writes, reads, shown)
			}
		}
	}
}

// refusalsOf returns the errors of a text in a trial, a rehearsal of the leader and a transaction. None has an effect.
func (l *log) refusalsOf(e *Engine, text string) (answers []error) {
	l.t.Helper()
	tried, err := l.try(l.t.Context(), e, text)
	if err != nil {
		l.t.Fatal(err)
	}
	r := l.rehearse(e, text)
	outcome := r.Outcome()
	if outcome.Err != nil {
		l.t.Fatal(outcome.Err)
	}
	r.Discard()
	<-r.Ended()
	l.withdraw()
	x := l.begin(e)
	defer x.Kill(model.ErrTransactionOver)
	_, inTransaction := x.try(text)
	return []error{tried.Result.Err, outcome.Result.Err, inTransaction}
}

// The leader refuses a definition in which SQLite would take "gone" for a string, and accepts it with a column that
// exists. An entry with such a definition, as an earlier release proposes it, is still executed.
func TestMisspelledDefinitions(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, model.NewestVersion)
	for _, sql := range []string{
		`create table x(body, check ("gone" > 0))`,
		`create table if not exists "x"("body" check (length("gone") > 0), b default "plain")`,
		`create table x(body, b as (lower("gone")) stored)`,
		`create unique index x on note("gone")`,
		`create index x on note(lower("gone"))`,
		`create index if not exists x on note(id) where "gone" is null`,
		`create view x as select id from note where "gone" is not null`,
		`create view x(a) as with n as (select "gone" from books) select * from n -- ` + "`",
		`create trigger x after insert on log begin delete from note where "gone" is not null; end`,
		`create trigger if not exists log after insert on log begin select 1; update note set kind = "gone"; end`,
		`create trigger x after update of "what" on "log" for each row
			when (select "gone" from note) begin select 1; end`,
		`create trigger x after update on log when new."what" <> "OLD".what begin
			select case when new.what then raise(abort, "no " || lower(new.what)) else "gone" end from note; end`,
		`create temp trigger x after delete on log begin insert into log select "gone" from note; end; drop trigger x`,
		`create trigger x after insert on log begin select new.what, max(1, new.what), "gone" from note; end`,
		`; /* first */ ; create view x as select "gone" from note`,
		`create table y(body); create view x as select "gone" from y`,
		`alter table note add x check (x is not "gone")`,
		`alter table main."note" add column "x" default (1) check ("note"."x" = 1) check ("gone" is not null)`,
		`alter table note add x generated always as (lower("gone"))`,
		`alter table note add constraint x check ("gone" is not null)`,
		`alter table note add check ("gone" is not null)`,
	} {
		for _, err := range l.refusalsOf(e, sql) {
			if !strings.Contains(fmt.Sprint(err), `no such column: "gone" - should this be a string`) {
				t.Errorf("%s: %v", sql, err)
			}
		}
		right := strings.ReplaceAll(sql, `"gone"`, `"body"`)
		if err := errors.Join(l.refusalsOf(e, right)...); err != nil {
			t.Errorf("%s: %v", right, err)
		}
		if !policy.NeedsLeaderChecks(sql) {
			t.Errorf("%s gets no trial", sql)
		}
	}
	l.must(e, `create view x as select "gone" from note`)
}

// A result of a trigger's query gives no name to the other clauses of that query.
func TestDefinitionWithForgottenNew(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, model.NewestVersion)
	for _, statement := range []string{
		`insert into log select new.body where "body" is not null`,
		`delete from log where exists (select new.id, new.body where "body" is not null)`,
	} {
		for _, err := range l.refusalsOf(e, "create trigger x after insert on note begin "+statement+"; end") {
			if !strings.Contains(fmt.Sprint(err), `no such column: "body"`) {
				t.Errorf("%s: %v", statement, err)
			}
		}
	}
}

// A follower rehearses what its leader has permitted.
func TestFollowerDecidesNothing(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, model.NewestVersion)
	l.rehearseOn(e)
	c, err := command.Decode(l.statement(`create temp table note(a); create view x as select "gone"`).Data)
	if err != nil {
		t.Fatal(err)
	}
	r, err := e.Rehearsals().Start(c, rehearsal.Options{IsFollower: true})
	if err != nil {
		t.Fatal(err)
	}
	if outcome := r.Outcome(); !outcome.HasChanges {
		t.Errorf("the outcome is %+v", outcome.Result)
	}
	l.apply(e)
}

// Old definitions, and strings that are meant as such, need no setting.
func TestDefinitionsWithIntendedStrings(t *testing.T) {
	t.Parallel()
	e, l := withQuotedSchema(t, model.NewestVersion)
	for _, sql := range []string{
		`create table if not exists note(body check (body <> "secret"))`,
		`create index if not exists shown on note(body) where kind <> "hidden"`,
		`create view if not exists BOOKS as select "book"`,
		`create trigger if not exists added after insert on note begin insert into log values ("added"); end`,
		`create trigger x before delete on note begin select raise(abort, "notes stay"); end`,
		"create view `x` as select * from `note` where kind = \"plain\"",
		`create table x(a default "plain" check ("a" <> ''))`,
		`create view x as select "label" from "books"`,
		`create view x as select "a" from (select new.body as a, "old"."id" from note new, note old) where "id"`,
		`create trigger x after insert on note begin insert into log
			with r as (select new."body", max(1, new.id), new.kind) select "body" || "kind" from r; end`,
		`create trigger x after insert on note begin select "id" from (select distinct "old".id from note "old"); end`,
		`create trigger x after insert on note begin select "body" from (select new.body collate nocase); end`,
		`alter table note add x check ("oid" is not 0)`,
		`create view x as select "a" from later; create table later(a)`,
		`create virtual table x using fts5(a, tokenize="porter")`,
		`pragma quoted_strings=on; create view x as select "book"`,
	} {
		if err := errors.Join(l.refusalsOf(e, sql)...); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// A dump turns foreign keys off. A database whose default is off is checked like others.
func TestDefinitionsOfDumps(t *testing.T) {
	t.Parallel()
	const view = `create view x as select "book"`
	for _, keys := range []string{"on", "off"} {
		e, l := openEngine(t, Config{}), newLog(t)
		l.bootstrap(map[string]string{"sql.foreign_keys": keys})
		l.apply(e)
		if answers := l.refusalsOf(e, view); slices.Contains(answers, nil) {
			t.Errorf("with foreign keys %s by default: %v", keys, answers)
		}
		if err := errors.Join(l.refusalsOf(e, "pragma foreign_keys=off; "+view)[:2]...); err != nil {
			t.Errorf("a dump as one request: %v", err)
		}
		l.session = l.must(e, "pragma foreign_keys=off").Session
		if err := errors.Join(l.refusalsOf(e, view)[1:]...); err != nil {
			t.Errorf("a dump in several requests: %v", err)
		}
	}
}
