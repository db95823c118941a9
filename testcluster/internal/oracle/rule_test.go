package oracle

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// ruleTables are the tables before each case. They have no trigger, because the engine takes a shorter path without one.
const ruleTables = `create table t(id integer primary key, n int unique) strict; insert into t values(1, 1), (2, 2), (3, 3);
	create table typed(n int) strict; insert into typed values(1), (2);
	create table loose(id integer primary key, a, b); insert into loose(id) values(1), (2);
	create table child(id references t deferrable initially deferred);
	create table job(id integer primary key, body text)`

const (
	// largeJobs adds rows that exceed the 1 MiB which the cluster stores as the result of a write.
	largeJobs     = "insert into job select id, printf('%.*c', 400000, id) from t"
	raisesAtThree = "create trigger g before update on t when old.id=3 begin select raise(fail, 'no'); end"
	// numbers is a table of as many rows as the LIMIT after it says.
	numbers = "(with n(i) as (select 10 union all select i+1 from n) select i from n)"

	harmless  = "insert into t values(4, 4)"
	wrongType = "insert into typed values(5), ('x')"
	orphan    = "insert into child values(1), (99)"
	manyRows  = "insert into loose(id) select i from " + numbers + " limit 3000"
	addsTen   = "update t set n=n+10"
)

// form is the way in which a client sends the statements of a case.
type form int

const (
	alone         form = iota // one statement
	together                  // an atomic request
	oneByOne                  // a request that is not atomic
	transactional             // each in a request of its own, between BEGIN and COMMIT
)

// ruleCase is a write that fails, or whose answer is hard to deliver.
type ruleCase struct {
	name       string
	setup      string
	form       form
	statements []string
	// kept has the effect that remains after the error. It is empty except where SQLite keeps that effect too.
	kept string
	// valid reports that SQLite executes the statements without an error.
	valid bool
	// limited reports that they fail only because of a limit of rsqld. Without both, SQLite must fail and leave kept.
	limited bool
	// lost cuts the connection instead of the first answer after the write.
	lost bool
}

func list(statements ...string) []string { return statements }

var ruleCases = []ruleCase{
	{name: "type in a strict table", statements: list(wrongType)},
	{name: "type in an update", statements: list("update typed set n=case n when 1 then 10 else 'x' end")},
	{name: "datatype mismatch", statements: list("insert into loose(id) values(3), ('x')")},
	{name: "unique", statements: list("insert into t values(4, 4), (5, 1)")},
	{name: "or rollback", statements: list("insert or rollback into t values(4, 4), (5, 1)")},
	{name: "integer overflow", statements: list("update loose set a=abs(-9223372036854775806-id)")},
	{name: "value too big", statements: list("update loose set a=case id when 1 then 1 else (select v||v from big) end")},
	{name: "row too big", statements: list("insert into loose values(3, 1, 1), (4, (select v from big), (select v from big))")},
	{name: "limit of rows", statements: list(manyRows), limited: true},
	{name: "limit of steps", statements: list("insert into loose(id) select i from " + numbers + " where i in (10, 11) or i<0"), limited: true},
	{name: "deferred foreign key", statements: list(orphan)},
	{name: "error in returning", statements: list("delete from t returning json(iif(id<3, '1', '['))")},
	{name: "refused rowid", statements: list("insert into loose(id) values(3), (9223372036854775807)"), limited: true},

	{name: "atomic, type", form: together, statements: list(harmless, wrongType)},
	{name: "atomic, or fail", form: together, statements: list(harmless, "insert or fail into t values(5, 5), (6, 1)")},
	{name: "atomic, no such table", form: together, statements: list(harmless, "delete from missing")},
	{name: "atomic, schema", form: together, statements: list("drop table loose", "create table new(a)", wrongType)},
	{name: "atomic, limit", form: together, statements: list(harmless, manyRows), limited: true},
	{name: "atomic, deferred foreign key", form: together, statements: list(orphan, harmless)},
	{name: "transaction, type", form: transactional, statements: list(wrongType)},
	{name: "transaction, limit", form: transactional, statements: list(harmless, manyRows), limited: true},
	{name: "transaction, deferred foreign key", form: transactional, statements: list(orphan, harmless)},

	// The exceptions, which are those of SQLite.
	{name: "or fail", statements: list("insert or fail into t values(4, 4), (5, 1)"), kept: harmless},
	{name: "raise(fail)", setup: raisesAtThree, statements: list(addsTen), kept: "update t set n=n+10 where id<3"},
	{name: "not atomic, type", form: oneByOne, statements: list(harmless, wrongType), kept: harmless},
	{name: "not atomic, limit", form: oneByOne, statements: list(harmless, manyRows), limited: true, kept: harmless},
	{name: "transaction, unique", form: transactional, statements: list(harmless, "insert into t values(5, 5), (6, 1)"), kept: harmless},

	// All rows arrive, or nothing changes.
	{name: "large returning", setup: largeJobs, statements: list("delete from job returning body"), valid: true},
	{name: "large value in returning", statements: list("insert into job select 1, v from big returning body"), valid: true},
	{name: "large select before delete", setup: largeJobs, form: together,
		statements: list("select body from job", "delete from job"), valid: true},
	{name: "large returning in a transaction", setup: largeJobs, form: transactional,
		statements: list("delete from job returning body"), valid: true},

	// No write is executed twice, and none is denied.
	{name: "lost answer", statements: list(addsTen), valid: true, lost: true},
	{name: "lost answer, atomic", form: together, statements: list(harmless, addsTen), valid: true, lost: true},
	{name: "lost answer, commit", form: transactional, statements: list(harmless, addsTen), valid: true, lost: true},
	{name: "lost answer, large returning", setup: largeJobs, statements: list("delete from job returning body"), valid: true, lost: true},
}

// TestErrorMeansNoChange proves for each client that an error means that nothing has changed, unless the error says that the
// outcome is unknown or that the request was executed. Without an error, the client has all rows and the write was executed once.
func TestErrorMeansNoChange(t *testing.T) {
	t.Parallel()
	c := start(t).databases[0]
	if _, err := c.control(t.Context(), "set", "sql.max_rows=2000", "sql.max_steps=200000"); err != nil {
		t.Fatal(err)
	}
	for i, test := range ruleCases {
		t.Run(test.name, func(t *testing.T) {
			truth := test.truth(t)
			able := slices.DeleteFunc(slices.Clone(clients), func(c client) bool {
				return c.forms != nil && !slices.Contains(c.forms, test.form)
			})
			if testing.Short() { // the clients take turns
				able = able[i%len(able):][:1]
			}
			for _, client := range able {
				t.Run(client.name, func(t *testing.T) { test.check(t, c, client, truth) })
			}
		})
	}
}

// truth is what plain SQLite says about a case.
type truth struct {
	// queries read the database. The other answers are theirs: before the case, after kept, and after all statements.
	queries             request
	before, kept, after answer
	// rows are those that the statements return.
	rows result
}

func (test ruleCase) tables() string {
	return strings.TrimSuffix(commonTables+";"+ruleTables+";"+test.setup, ";")
}

// model returns plain SQLite with the tables of the case.
func (test ruleCase) model(t *testing.T) *model {
	m, err := openModel(test.tables() + "; pragma foreign_keys=1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func (test ruleCase) truth(t *testing.T) (truth truth) {
	m := test.model(t)
	truth.queries = newRequest(untilError, m.contentQueries()...)
	truth.before = m.run(truth.queries)
	if test.kept != "" {
		m.must(test.kept)
	}
	truth.kept = m.run(truth.queries)
	if test.limited {
		return truth
	}
	m = test.model(t)
	var all answer
	for _, r := range test.requests(untilError) {
		all = append(all, m.run(r)...)
	}
	if m.inTransaction() {
		m.must("rollback")
	}
	truth.rows, truth.after = allRows(all), m.run(truth.queries)
	if test.valid != (all.failure() == nil) || !test.valid && mismatch(truth.after, truth.kept) >= 0 {
		t.Fatalf("the case is wrong: SQLite answers %v and leaves %v", all, truth.after)
	}
	return truth
}

func (test ruleCase) check(t *testing.T, c *database, client client, truth truth) {
	if _, err := c.reset(t.Context(), ruleNode, test.tables()); err != nil {
		t.Fatal(err)
	}
	holds := func(want answer) error {
		got, err := c.read(t.Context(), ruleNode, truth.queries)
		if err != nil {
			t.Error(err)
		}
		return compareAnswers("state", truth.queries, got, want)
	}
	relay := startRelay(t, client.address(c.cluster), func() bool { return test.lost && holds(truth.before) != nil })
	got, err := client.run(t.Context(), relay.address(), c.token, test.requests(client.notAtomic))
	if err != nil {
		t.Fatal(err)
	}
	if relay.hasCut() != test.lost {
		t.Errorf("an answer was lost: %t, want %t", relay.hasCut(), test.lost)
	}
	want, err := test.promise(client, got, truth)
	if err == nil {
		err = holds(want)
	}
	if err != nil {
		t.Errorf("after the answer %.300v\n%v", fmt.Sprint(got), err)
	}
}

// promise returns the state that an answer promises, or an error if the case does not permit the answer.
func (test ruleCase) promise(client client, got answer, truth truth) (answer, error) {
	switch f := got.failure(); {
	case f == nil && !test.valid:
		return nil, errors.New("the statements have not failed")
	case f == nil && !client.omitsRows && allRows(got).essence() != truth.rows.essence():
		return nil, fmt.Errorf("want the rows %v", truth.rows)
	case f != nil && f.effect != unchanged && !test.lost:
		return nil, errors.New("only an error after a lost answer may say that something has changed")
	case f == nil || f.effect != unchanged: // an answer is lost only after the write, so the test knows an unknown outcome
		return truth.after, nil
	case client.alwaysAtomic:
		return truth.before, nil
	}
	return truth.kept, nil
}

// requests returns what a client sends.
func (test ruleCase) requests(notAtomic grouping) []request {
	switch test.form {
	case together:
		return []request{newRequest(atomic, test.statements...)}
	case transactional:
		var requests []request
		for _, text := range slices.Concat(list("begin"), test.statements, list("commit")) {
			requests = append(requests, single(text))
		}
		return requests
	}
	return []request{newRequest(notAtomic, test.statements...)}
}

// allRows returns the rows of all statements as one result.
func allRows(a answer) (all result) {
	for _, r := range a {
		all.rows = append(all.rows, r.rows...)
	}
	return all
}
