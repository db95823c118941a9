package nodetest

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// begin begins a transaction, which ends with the test at the latest.
func begin(t *testing.T, pool *sql.DB, lock driver.TxLock, readOnly bool) *sql.Tx {
	t.Helper()
	tx, err := pool.BeginTx(driver.WithTxLock(t.Context(), lock), &sql.TxOptions{ReadOnly: readOnly})
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

// number returns the single value of a statement.
func number(t *testing.T, in interface {
	QueryRow(string, ...any) *sql.Row
}, query string) (n int) {
	t.Helper()
	if err := in.QueryRow(query).Scan(&n); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return n
}

// A program reads in a transaction, and meanwhile writes and begins another one through its pool. If the first transaction held
// the lock, the write would succeed only after the node has rolled the transaction back, and its commit would fail.
func TestPoolWithinTransaction(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(id integer primary key, n); insert into t values(1, 10)")
		for lock, readOnly := range map[driver.TxLock]bool{driver.TxLockDeferred: true, driver.TxLockConcurrent: false} {
			const read = "select n from t where id = 1"
			outer := begin(t, pool, lock, readOnly)
			first := number(t, outer, read)
			execute(t, pool, "insert into t(n) values(20)")
			inner := begin(t, pool, lock, readOnly)
			second, third := number(t, inner, read), number(t, outer, read)
			if err := errors.Join(inner.Commit(), outer.Commit()); err != nil || first != 10 || second != 10 || third != 10 {
				t.Errorf("%s, read-only %t: %d, %d, %d, %v", lock, readOnly, first, second, third, err)
			}
		}
	})
}

// Open transactions get different ids, and can commit in any order. A plain insert that takes such an id causes a conflict.
func TestReservedIDs(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(id integer primary key, n)")
		a, b := begin(t, pool, driver.TxLockConcurrent, false), begin(t, pool, driver.TxLockConcurrent, false)
		first, second := number(t, a, "insert into t(n) values(1) returning id"), number(t, b, "insert into t(n) values(2) returning id")
		if err := errors.Join(b.Commit(), a.Commit()); err != nil || first != 1 || second != 2 || number(t, pool, "select count(*) from t where id = n") != 2 {
			t.Errorf("ids %d and %d, %v", first, second, err)
		}
		c := begin(t, pool, driver.TxLockConcurrent, false)
		execute(t, pool, "insert into t values(?, 0)", number(t, c, "insert into t(n) values(3) returning id"))
		if err := c.Commit(); !errors.Is(err, driver.ErrConflict) || number(t, pool, "select n from t where id = 3") != 0 {
			t.Errorf("a commit whose id was taken: %v", err)
		}
	})
}

// RunTx ends although another writer changes what it has read whenever it can, and no increment is lost.
func TestRunTxWithConflicts(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(n); insert into t values(0)")
		increment := func(ctx context.Context, meanwhile func()) error {
			return driver.RunTx(driver.WithTxLock(ctx, driver.TxLockConcurrent), pool, nil, func(tx *sql.Tx) error {
				var n int
				if err := tx.QueryRow("select n from t").Scan(&n); err != nil {
					return err
				}
				meanwhile()
				_, err := tx.Exec("update t set n = ?", n+1)
				return err
			})
		}
		calls := 0
		err := increment(t.Context(), func() {
			if calls++; calls <= driver.RunTxConflicts {
				execute(t, pool, "update t set n = n + 1")
			}
		})
		if n := number(t, pool, "select n from t"); err != nil || calls != 3 || n != 3 {
			t.Fatalf("%d after %d calls, %v", n, calls, err)
		}
		var group sync.WaitGroup
		for range 16 {
			group.Go(func() {
				if err := increment(t.Context(), func() {}); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		if n := number(t, pool, "select n from t"); n != 3+16 {
			t.Errorf("%d after 16 further increments", n)
		}
	})
}
