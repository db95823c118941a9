package whole

import (
	"errors"
	"sync"
	"testing"
	"time"
)

// uuidTurn is the time for which a transaction that has returned a UUID can delay others, according to the manual.
const uuidTurn = 100 * time.Millisecond

// TestInsertsBesideReturnedUUID proves that an insert either waits for a transaction that has returned a smaller key,
// or gives it a conflict, so that polling misses no row. It waits only if its own transaction returns a key too.
func TestInsertsBesideReturnedUUID(t *testing.T) {
	t.Parallel()
	const plain, pause = "insert into event default values", uuidTurn * 3 / 4
	const returns = plain + " returning id"
	tests := []struct {
		// The second insert begins during the first one's transaction. With isSingle, it has none itself.
		first, second            string
		isSingle, waits, commits bool
		after                    time.Duration
	}{
		{first: returns, second: returns, waits: true, commits: true},
		{first: plain, second: returns, commits: true},
		{first: plain, second: plain, isSingle: true, commits: true},
		{first: returns, second: plain},
		{first: returns, second: returns}, // the turns pause
		{first: returns, second: returns, after: 5 * time.Second, waits: true, commits: true},
		{first: returns, second: returns, isSingle: true},
		{first: returns, second: returns},
		{first: returns, second: plain, after: 5 * time.Second, isSingle: true},
		{first: plain, second: returns, after: 5 * time.Second, commits: true},
	}
	for _, begin := range []string{"begin", concurrent} {
		Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
			c.setTransactions("always-concurrent")
			first, second := c.Client(), c.Client()
			c.must(first.Exec("create table event(id primary key default (uuid7()))"))
			for i, want := range tests {
				time.Sleep(want.after)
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
				got.waits = time.Since(begun) > pause/2
				group.Wait()
				if got != want {
					c.Errorf("%s, case %d: got %+v, want %+v", begin, i, got, want)
				}
			}
		})
	}
}

// TestLongUUIDTurn proves that a slow transaction with a returned key, idle or busy, does not impose its rate on quick
// ones: they wait briefly for its first attempt, and not at all for the next.
func TestLongUUIDTurn(t *testing.T) {
	t.Parallel()
	const returns = "insert into event default values returning id"
	for _, begin := range []string{"begin", concurrent} {
		for _, pause := range []time.Duration{time.Second, uuidTurn / 4} {
			Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
				c.setTransactions("always-concurrent")
				slow, quick := c.Client(), c.Client()
				c.must(quick.Exec("create table event(id primary key default (uuid7()))"))
				for _, limit := range []time.Duration{uuidTurn * 3 / 2, uuidTurn / 2} {
					var group sync.WaitGroup
					group.Go(func() {
						if err := readAfterInsert(slow, begin, returns, pause); !isConflict(err) {
							c.Errorf("%s, pauses of %v: the slow transaction returns %v", begin, pause, err)
						}
					})
					time.Sleep(uuidTurn / 10)
					begun := time.Now()
					commits := c.insertSlowly(quick, begin, 0, returns)
					if took := time.Since(begun); !commits || took > limit {
						c.Errorf("%s, pauses of %v: the quick one takes %v, and commits: %t", begin, pause, took, commits)
					}
					group.Wait()
				}
			})
		}
	}
}

// readAfterInsert runs a transaction that reads after each pause, for a second or until an error. It rolls back.
func readAfterInsert(client *Client, begin, insert string, pause time.Duration) error {
	err := errors.Join(client.Exec(begin), client.Exec(insert))
	for left := time.Second; left > 0 && err == nil; left -= pause {
		time.Sleep(pause)
		err = client.Exec("select 1")
	}
	return errors.Join(err, client.Exec("rollback"))
}
