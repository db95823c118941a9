package txn_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/autokey"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	ledger = `create table ledger(id primary key default (uuid7()), n) without rowid; insert into ledger values('', 0);
create table unrelated(id primary key default (uuid7()))`
	balance   = "(select n from ledger where n not null order by id desc limit 1)"
	addOne    = "insert into ledger(n) select 1 + " + balance
	unrelated = "insert into unrelated default values"
)

// interleave runs a concurrent transaction, and another write after its statement with the index at. It reports
// whether the transaction has committed. A second passes before each statement.
func (d *database) interleave(statements []string, at int, other string, options ...func(*txn.Transaction)) bool {
	v, now := model.SessionValues{}, int64(d.engine.Applied())*int64(time.Minute)
	x := d.begin(true, v)
	x.SetRequest(txn.Request{Provisional: true})
	for _, apply := range options {
		apply(x)
	}
	for i, sql := range statements {
		now += int64(time.Second)
		r, _, err := x.Run(d.t.Context(), txn.StepOptions{UnixNano: now}, sql, new(model.Arguments))
		if !errors.Is(err, txn.ErrConflict) { // Finish returns it again
			d.check(err)
		}
		if r.Rows != nil {
			d.check(r.Rows.Close())
		}
		if i == at {
			now += int64(time.Second)
			script := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: other}}}
			d.apply(&commandpb.Command{Time: now, Body: &commandpb.Command_Script{Script: script}})
		}
	}
	steps, err := x.Finish(d.t.Context())
	if errors.Is(err, txn.ErrConflict) {
		return false
	}
	d.check(err)
	d.apply(&commandpb.Command{SessionValues: v.Message(), Body: &commandpb.Command_Transaction{Transaction: steps}})
	return true
}

func (d *database) expectBalance(want int64) {
	d.t.Helper()
	x := d.begin(false, model.SessionValues{})
	d.expect(x, 0, "select "+balance, want)
	x.Kill(errors.New("it has only read"))
}

// Each row of a ledger builds on the newest one, so the last balance is the sum of the commits in any serial order. A
// conflict needs both a key that the client has seen, and another insert into the ledger.
func TestLedgerWithUUIDs(t *testing.T) {
	for _, addTwo := range []string{
		addOne + "#;" + addOne,
		"insert into ledger(n) select value + " + balance + " from json_each('[2]')#",
		"insert into ledger(n) values(null)#; update ledger set n = 2 + " + balance + " where n is null",
		"insert into other select " + balance + "; insert into ledger(n) select 2 + a from other#; delete from other",
	} {
		for _, show := range []string{"", " returning 1", " returning hex(id)", "; select max(id) from ledger"} {
			for _, viewAfter := range []int{0, 100} {
				text := strings.ReplaceAll(addTwo, "#", show)
				t.Run(fmt.Sprint(viewAfter, text), func(t *testing.T) {
					d, sum, statements := open(t, model.NewestVersion), int64(0), strings.Split(text, ";")
					d.script(ledger)
					txn.SetViewAfter(d.Manager, viewAfter)
					for at := range statements {
						sum++
						for _, other := range []string{addOne, unrelated} {
							if d.interleave(statements, at, other) {
								sum += 2
							} else if other == unrelated || !strings.Contains(show, "id") {
								t.Errorf("%q after statement %d is a conflict", other, at)
							}
							d.expectBalance(sum)
						}
					}
				})
			}
		}
	}
}

// A kept key is a conflict if another writer may have changed an order on which the program may rely.
func TestOrderOfKeptKeys(t *testing.T) {
	const (
		returns = "insert into ledger(n) values(1) returning id"
		stores  = "; insert into ledger values('the key', 1)"
		builds  = "; select " + balance + stores
		enqueue = "insert into job(n) values(1)"
		dequeue = "delete from job where id = 2"
	)
	for _, c := range []struct {
		text, other string
		// commits is the outcome after BEGIN CONCURRENT, and commitsInOrder that under sql.transactions.
		commits, commitsInOrder bool
	}{
		{returns, addOne, false, false},
		{returns, unrelated, true, true},
		{"select uuid7()" + stores, addOne, false, false},
		{unrelated + " returning id" + stores, addOne, false, false},
		{unrelated + " returning id" + stores, "insert into other values(1)", true, true},
		{returns, unrelated + "; insert into ledger select max(id), 1 from unrelated", false, false},
		{returns, "update ledger set n = 5", false, false},
		{returns, "update ledger set id = 'from an earlier request'", false, false},
		{returns, "insert into ledger values('from an earlier request', 1)", false, false},
		{returns, "with k(id) as (values('fetched')) replace into ledger select id, 1 from k", false, false},
		{"select uuid7()" + stores, "insert into ledger values('from an earlier request', 1)", false, false},
		{unrelated + " returning id; create table keeps_lock(a)" + stores, addOne, false, false},
		{unrelated + " returning id; insert into ledger(n) values('a reference')", addOne, true, true},
		{unrelated + " returning id; insert into ledger(N, ID) values(uuid7(), 'the key')", addOne, false, false},
		{unrelated + " returning id; update ledger set id = 'the key' where id = ''", addOne, false, false},
		{unrelated + " returning id; insert into relay(n) values('the key')", addOne, false, false},
		{"select uuid7()" + builds, addOne, false, false},
		{"select uuid7()" + builds, unrelated, true, true},
		{unrelated + " returning id" + builds, addOne, false, false},
		{addOne + " returning id", "insert into ledger values('a copy', 1)", false, false},
		{enqueue + "; insert into other select count(*) from t", dequeue, true, true},
		{enqueue + "; update job set n = (select n from job where id = 2) where id = 3", dequeue, true, false},
	} {
		for i, want := range []bool{c.commits, c.commitsInOrder} {
			d := open(t, model.NewestVersion)
			d.script(ledger + "; create table job(id integer primary key, n); insert into job(n) values(1), (2)")
			d.script(`create table relay(id primary key default (uuid7()), n);
				create trigger copy after insert on relay begin insert into ledger values(new.n, 1); end`)
			options := []func(*txn.Transaction){(*txn.Transaction).OrderIDs}[:i]
			if got := d.interleave(strings.Split(c.text, ";"), 0, c.other, options...); got != want {
				t.Errorf("%+v, outcome %d: got %t", c, i, got)
			}
		}
	}
}

// Two clients fetch a key each and copy it into the ledger, so no statement generates a value there. The clock stands
// still, so the time of the entry does not show that its key can be the larger one.
func TestCopiedUUIDsOvertake(t *testing.T) {
	sources := []string{"select uuid7()", unrelated + " returning id", "insert into other values(uuid7()) returning a"}
	for _, pair := range [][2]int{{0, 0}, {0, 1}, {1, 0}, {1, 2}} {
		d, v := open(t, model.NewestVersion), model.SessionValues{}
		d.script(ledger)
		fetch := func(source int) *txn.Transaction {
			x := d.begin(true, v)
			x.OrderIDs()
			now := txn.StepOptions{UnixNano: int64(time.Second)}
			r, _, err := x.Run(t.Context(), now, sources[source], new(model.Arguments))
			d.check(err)
			d.check(r.Rows.Close())
			return x
		}
		first, second := fetch(pair[0]), fetch(pair[1])
		d.check(d.runAll(second, "insert into ledger values('larger', 1)"))
		d.apply(d.finish(second, v))
		if err := d.runAll(first, "insert into ledger values('earlier', 1)"); !errors.Is(err, txn.ErrConflict) {
			t.Errorf("with the sources %v, the insert with the smaller key returns %v", pair, err)
		}
	}
}

// Keeping the lock after a conflict would make the writers of all tables wait. The transaction is retried instead.
func TestUUIDConflictKeepsNoLock(t *testing.T) {
	const insert = addOne + " returning id"
	for _, pause := range []time.Duration{0, autokey.ShortestTurn} {
		synctest.Test(t, func(t *testing.T) {
			d := open(t, model.NewestVersion)
			d.script(ledger)
			takesTurns := func(x *txn.Transaction) {
				x.SetRequest(txn.Request{Label: txn.Label{Text: 1, Inserts: true, HasConflicted: true}})
				time.Sleep(pause)
			}
			if d.interleave([]string{insert}, 0, addOne, (*txn.Transaction).OrderIDs, takesTurns) {
				t.Error("the overtaken transaction commits")
			}
			x := d.begin(true, model.SessionValues{})
			defer x.Kill(errors.New("the test is over"))
			x.OrderIDs()
			d.check(d.runAll(x, insert))
			if x.KeepsLock() {
				t.Errorf("after a transaction of %v, the retry keeps the lock", pause)
			}
		})
	}
}

// However many other tables receive values, a kept one has no conflict.
func TestUUIDsOfManyTables(t *testing.T) {
	d, inserts := open(t, model.NewestVersion), ""
	d.script(ledger)
	for i := range 70 {
		d.script(fmt.Sprintf("create table u%d(id default (uuid7()))", i))
		inserts += fmt.Sprintf("insert into u%d default values;", i)
	}
	if !d.interleave([]string{addOne + " returning id"}, 0, inserts, (*txn.Transaction).OrderIDs) {
		t.Error("the insert has a conflict")
	}
}

// An insert that is blamed for a conflict makes others wait from then on, so its values must not cause that.
func TestUUIDsBlameNoInsert(t *testing.T) {
	for _, column := range []string{"n", "id", "uuid_blob(id)"} {
		d, label := open(t, model.NewestVersion), txn.Label{Text: 1, Inserts: true}
		d.script(ledger)
		var x *txn.Transaction
		capture := func(begun *txn.Transaction) {
			x = begun
			x.SetRequest(txn.Request{Label: label})
		}
		statements := []string{"insert into ledger(n) values(7) returning " + column, "select count(*) from unrelated"}
		commits := d.interleave(statements, 1, addOne+";"+unrelated, (*txn.Transaction).OrderIDs, capture)
		if isBlamed := x.Conflicting() == label; commits || isBlamed {
			t.Errorf("with %s, the insert is blamed: %t; the end is %v", column, isBlamed, x.Err())
		}
	}
}
