package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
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
