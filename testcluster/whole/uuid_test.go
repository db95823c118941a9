package whole

import (
	"sync"
	"testing"
	"time"
)

// TestInsertsBesideReturnedUUID proves that a returned key makes no other insert wait. Its transaction has a conflict
// instead, so that polling misses no row.
func TestInsertsBesideReturnedUUID(t *testing.T) {
	t.Parallel()
	const plain, pause = "insert into event default values", lease / 2
	const returns = plain + " returning id"
	tests := []struct {
		// The second insert begins during the first one's transaction. With isSingle, it has none itself.
		first, second     string
		isSingle, commits bool
	}{
		{first: returns, second: returns},
		{first: plain, second: returns, commits: true},
		{first: plain, second: plain, isSingle: true, commits: true},
		{first: returns, second: plain},
		{first: returns, second: returns},
		{first: returns, second: returns, isSingle: true},
		{first: returns, second: plain, isSingle: true},
	}
	for _, begin := range []string{"begin", concurrent} {
		Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
			c.setTransactions("always-concurrent")
			first, second := c.Client(), c.Client()
			c.must(first.Exec("create table event(id primary key default (uuid7()))"))
			for i, want := range tests {
				var group sync.WaitGroup
				got := want
				group.Go(func() { got.commits = c.insertSlowly(first, begin, pause, want.first) })
				time.Sleep(pause / 10)
				begun := time.Now()
				if want.isSingle {
					c.must(second.Exec(want.second))
				} else if !c.insertSlowly(second, begin, 0, want.second) {
					c.Errorf("%s, case %d: the second insert has a conflict", begin, i)
				}
				if waited := time.Since(begun); waited > pause/2 {
					c.Errorf("%s, case %d: the second insert has waited for %v", begin, i, waited)
				}
				group.Wait()
				if got != want {
					c.Errorf("%s, case %d: got %+v, want %+v", begin, i, got, want)
				}
			}
		})
	}
}
