package whole

import (
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestRepeatedTransaction proves that a transaction survives the loss of its leader exactly if its results are still true.
func TestRepeatedTransaction(t *testing.T) {
	const large = "SELECT zeroblob(400000) FROM a, a AS other"
	next := func(tx *sql.Tx) error {
		_, err := tx.Exec("RELEASE s")
		return errors.Join(err, tx.Commit())
	}
	tests := []struct {
		name string
		// read is a further query before the loss, and change is a write of another client after it.
		read, change string
		end          func(*sql.Tx) error
		isOff, fails bool
		want         string // the rows at the end
	}{
		{name: "a statement", end: next, want: "[[1 11] [2 0] [3 7]]"},
		{name: "the commit", end: (*sql.Tx).Commit, want: "[[1 11] [2 0] [3 7]]"},
		{name: "the rollback", end: (*sql.Tx).Rollback, want: "[[1 10] [2 0]]"},
		{name: "an unrelated write", change: "UPDATE a SET n = 5 WHERE id = 2", end: next, want: "[[1 11] [2 5] [3 7]]"},
		{name: "another row", change: "UPDATE a SET n = 20 WHERE id = 1", end: next, fails: true, want: "[[1 20] [2 0]]"},
		{name: "another id", change: "INSERT INTO a(n) VALUES (0)", end: (*sql.Tx).Commit, fails: true, want: "[[1 10] [2 0] [3 0]]"},
		{name: "no error", change: "DELETE FROM b", end: (*sql.Tx).Rollback, fails: true, want: "[[1 10] [2 0]]"},
		{name: "a random result", read: "SELECT random()", end: next, fails: true, want: "[[1 10] [2 0]]"},
		{name: "many rows", read: large, end: next, fails: true, want: "[[1 10] [2 0]]"},
		{name: "without the key", isOff: true, end: next, fails: true, want: "[[1 10] [2 0]]"},
	}
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		for i, test := range tests {
			leader, other := c.Leader(), c.Follower()
			other.Exec(`DROP TABLE IF EXISTS a; CREATE TABLE a(id INTEGER PRIMARY KEY, n); INSERT INTO a VALUES (1, 10), (2, 0);
				CREATE TABLE IF NOT EXISTS b(x UNIQUE); REPLACE INTO b VALUES (1)`)
			at := []*Node{leader, other}[i%2]
			pool := sql.OpenDB(c.Connector(driver.Config{Addresses: []string{at.Address()}, RepeatTransactions: !test.isOff}))
			tx := c.beginTransfer(pool, test.read)
			leader.Kill()
			if test.change != "" {
				c.Leader().Exec(test.change)
			}
			err := test.end(tx)
			if failed, is := errors.AsType[*driver.Error](err); test.fails && (!is || failed.Retry != driver.RetryTransaction) || !test.fails && err != nil {
				c.Errorf("%s: %v", test.name, err)
			}
			if rows, err := c.Leader().Query(driver.LevelStrong, "SELECT * FROM a"); err != nil || fmt.Sprint(rows) != test.want {
				c.Errorf("%s leaves %v (%v), want %s", test.name, rows, err, test.want)
			}
			c.must(pool.Close())
			leader.Start()
		}
	})
}

// A short wait for other writers neither ends the wait for an election, nor is it extended by it.
func TestShortBusyTimeout(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		c.Leader().Exec("CREATE TABLE a(n)")
		for i, at := range []func() *Node{c.Leader, c.Follower} {
			leader, config := c.Leader(), driver.Config{Addresses: []string{at().Address()}, RepeatTransactions: true}
			holder := c.ClientWith(config).conn
			holder.SetBusyTimeout(time.Millisecond)
			c.must(c.execute(holder, "BEGIN; INSERT INTO a VALUES (1)"))

			waiter, began := c.ClientWith(config).conn, time.Now()
			waiter.SetBusyTimeout(20 * time.Millisecond)
			if err := c.execute(waiter, "BEGIN IMMEDIATE"); !errors.Is(err, driver.ErrBusy) || time.Since(began) > time.Second/2 {
				c.Errorf("the second writer after %v: %v", time.Since(began), err)
			}
			leader.Kill()
			c.must(c.execute(holder, "INSERT INTO a VALUES (2); COMMIT"))
			if rows, err := c.Leader().Query(driver.LevelStrong, "SELECT n FROM a"); err != nil || len(rows) != 2*(i+1) {
				c.Errorf("the rows are %v (%v)", rows, err)
			}
			leader.Start()
		}
	})
}

// beginTransfer begins a transaction with reads, writes, an error and a savepoint.
func (c *Cluster) beginTransfer(pool *sql.DB, read string) *sql.Tx {
	tx, err := pool.Begin()
	c.must(err)
	var n int
	c.must(tx.QueryRow("SELECT n FROM a WHERE id = 1").Scan(&n))
	digit := []byte("7")
	_, err = tx.Exec("UPDATE a SET n = ? WHERE id = 1; SAVEPOINT s; INSERT INTO a(n) VALUES (0 + ?)", n+1, digit)
	c.must(err)
	digit[0] = '8' // the driver must have a copy
	if _, err := tx.Exec("INSERT INTO b VALUES (1)"); !errors.Is(err, driver.ErrUnique) {
		c.Fatalf("a duplicate: %v", err)
	}
	if read != "" {
		_, err = tx.Exec(read)
		c.must(err)
	}
	return tx
}

// TestRepeatedAfterEveryFrame is TestCutAfterEveryFrame for transactions that are repeated. None fails, and the Ledger finds a
// commit that was executed twice.
func TestRepeatedAfterEveryFrame(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		for _, kind := range []Kind{kindTransaction, kindUndone, kindSavepoint, kindSnapshot} {
			for _, direction := range []Direction{ToNode, ToClient} {
				for spared, happened := 0, true; happened; spared++ {
					client := c.ClientWith(driver.Config{RepeatTransactions: true})
					client.tap.Cut(direction, spared, nil)
					if err := client.Do(kind, patience); err != nil {
						c.Errorf("%s, cut after %d frames %v: %v", kind, spared, direction, err)
					}
					happened = client.tap.Leave()
					client.Close()
				}
			}
		}
	})
}

// TestRepetitionComesFirst proves that no other writer of the program takes the ids of an interrupted transaction.
func TestRepetitionComesFirst(t *testing.T) {
	const insert = "INSERT INTO a DEFAULT VALUES"
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		for _, lock := range []driver.TxLock{driver.TxLockExclusive, driver.TxLockImmediate, driver.TxLockLazy} {
			leader := c.Leader()
			leader.Exec("DROP TABLE IF EXISTS a; CREATE TABLE a(id INTEGER PRIMARY KEY)")
			connector := c.Connector(driver.Config{TxLock: lock, RepeatTransactions: true, Spread: true})
			first := c.waiting(connector, 0)
			c.must(c.execute(first, "BEGIN; "+insert))
			var others sync.WaitGroup
			for _, texts := range [][]string{
				{insert}, {"BEGIN", insert, "COMMIT"}, {"BEGIN", "SELECT 1", insert, "COMMIT"},
			} {
				conn := c.waiting(connector, 0)
				others.Go(func() {
					for _, text := range texts {
						if err := c.execute(conn, text); err != nil {
							c.Errorf("%s: %s: %v", lock, text, err)
						}
					}
				})
			}
			time.Sleep(time.Second / 10)
			leader.Kill()
			time.Sleep(2 * time.Second)
			err := c.execute(first, "COMMIT")
			others.Wait()
			c.must(err)
			if rows, err := c.Leader().Query(driver.LevelStrong, "SELECT id FROM a"); err != nil || len(rows) != 4 {
				c.Errorf("%s: the rows are %v (%v)", lock, rows, err)
			}
			leader.Start()
		}
	})
}

// A forgotten transaction does not stop the other writers of its program. Of two immediate transactions that were open
// together, only one commits.
func TestIdleTransactionIsOvertaken(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		c.Leader().Exec("CREATE TABLE a(n); INSERT INTO a VALUES (0)")
		connector := c.Connector(driver.Config{RepeatTransactions: true})
		for _, kills := range []bool{false, true} {
			leader, first, second := c.Leader(), c.waiting(connector, 0), c.waiting(connector, time.Minute)
			c.must(c.execute(first, "BEGIN IMMEDIATE; UPDATE a SET n = 1"))
			if kills {
				leader.Kill()
				defer leader.Start()
			}
			began := time.Now()
			c.must(c.execute(second, "BEGIN IMMEDIATE; UPDATE a SET n = 2"))
			c.must(c.execute(second, "COMMIT"))
			if waited := time.Since(began); waited < 4*time.Second || waited > 7*time.Second {
				c.Errorf("the second one has waited for %v", waited)
			}
			if err := c.execute(first, "COMMIT"); !driver.IsOutage(err) && !errors.Is(err, driver.ErrConflict) {
				c.Errorf("the commit of the first one: %v", err)
			}
		}
	})
}
