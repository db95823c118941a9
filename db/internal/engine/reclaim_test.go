package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/memory"
)

// useDatabases fills and reads one database after the other, and then reads all of them again. No request may fail.
func useDatabases(t *testing.T, budget *memory.Budget, databases int, fill, query, want string) *Set {
	s, l := openSet(t, Config{Memory: budget}), newLog(t)
	l.bootstrap(nil)
	var all []model.DatabaseID
	read := func(id model.DatabaseID) {
		e := engineOf(t, s, id)
		_, _, err := e.Next(t.Context(), query)
		noError(t, err)
		if got := rowsOf(t, e, query); got != want {
			t.Fatalf("database %d returns %s, want %s", id, got, want)
		}
	}
	for i := range databases {
		id := l.create(fmt.Sprint("d", i))
		c := scriptIn(id, fill)
		c.Budget = model.UnlimitedBudget()
		l.command(c)
		l.mustSet(s)
		read(id)
		all = append(all, id)
	}
	for _, id := range all {
		read(id)
	}
	return s
}

func megabytes(n int) string {
	return fmt.Sprintf("create table t as with recursive c(x) as (select 1 union all select x + 1 from c limit %d) select zeroblob(4000) b from c", 250*n)
}

func manyTables(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "create table t%d(id integer primary key, a text not null, b, c, d, e unique); create index i%[1]d on t%[1]d(a, b);", i)
	}
	return b.String()
}

// tightBudget returns a budget in which requests have only so many bytes.
func tightBudget(t *testing.T, bytes int64) *memory.Budget {
	budget := memory.New(memory.Least)
	if !budget.Requests.Take(budget.Capacity() - bytes) {
		t.Fatal("the budget is too small")
	}
	return budget
}

// These tests are not parallel, because they release the cached pages of the whole process.

func TestIdleMemoryMakesRoom(t *testing.T) {
	budget := tightBudget(t, 3<<20)
	s := useDatabases(t, budget, 12, manyTables(10)+megabytes(1), "select sum(length(hex(b))) from t", "2000000")
	if budget.Room() >= 5<<19 || !budget.Requests.Take(5<<19) {
		t.Errorf("with %d open databases there is room for %d bytes", len(s.Awake()), budget.Room())
	}
	if budget.Requests.Take(1 << 20) {
		t.Error("a request has exceeded the budget")
	}
}

// A follower has no requests that would reclaim memory.
func TestApplierKeepsWithinBudget(t *testing.T) {
	budget := tightBudget(t, 0)
	s, l := openSet(t, Config{Memory: budget}), newLog(t)
	l.bootstrap(nil)
	for i := range 10 {
		l.in(l.create(fmt.Sprint("d", i)), megabytes(1))
		if l.mustSet(s); budget.Room() < -3<<20 {
			t.Fatalf("%d databases exceed the budget by %d bytes", i+1, -budget.Room())
		}
	}
}

func TestMemoryFollowsUse(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes 1.2 GB")
	}
	t.Run("rows", func(t *testing.T) {
		useDatabases(t, memory.New(256<<20), 300, megabytes(4), "select sum(length(hex(b))) from t", "8000000")
	})
	t.Run("tables", func(t *testing.T) {
		useDatabases(t, memory.New(128<<20), 150, manyTables(150), "select count(*) from t0, t149", "0")
	})
}
