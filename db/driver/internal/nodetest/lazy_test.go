package nodetest

import (
	"database/sql"
	"errors"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// If a lazy transaction held the lock for a read, the write of another connection would make the node roll it back.
func TestLazyTransaction(t *testing.T) {
	const (
		read, large = "select n from t where id = 1", "select n, zeroblob(900000) from t, (values (1), (2))"
		same, other = "update t set n = 5 where id = 1", "update t set n = 5 where id = 2"
		write       = "update t set n = n + 1 where id = 1"
	)
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(id integer primary key, n)")
		for _, test := range []struct {
			first, between, last string
			conflicts            bool
			want                 int
		}{
			{read, same, read, false, 5},
			{"pragma table_info(t); savepoint s; " + read, same, "release s", false, 5},
			{read, other, write, false, 1},
			{read, same, write, true, 5},
			{read, same, "pragma user_version = 1", true, 5},
			{read, other, read + "; pragma user_version = 1", false, 0},
			{"savepoint s", same, write + "; rollback to s; " + write, false, 6},
			{"select random()", read, write, false, 1},
			{large, read, write, false, 1},
			{"savepoint s; " + large, read, write + "; release s", false, 1},
			{large, same, write, true, 5},
			{write, read, write, false, 2},
		} {
			execute(t, pool, "replace into t values(1, 0), (2, 0)")
			tx, inner := begin(t, pool, driver.TxLockLazy, false), begin(t, pool, driver.TxLockLazy, false)
			_, err := tx.Exec(test.first)
			must(t, err)
			_, err = inner.Exec(test.between)
			must(t, errors.Join(err, inner.Commit()))
			_, err = tx.Exec(test.last)
			for _, err := range []error{err, tx.Commit()} {
				if test.conflicts && !errors.Is(err, driver.ErrConflict) || !test.conflicts && err != nil {
					t.Errorf("%+v: %v", test, err)
				}
			}
			if got := number(t, pool, read); got != test.want {
				t.Errorf("%+v leaves %d", test, got)
			}
		}
	})
}

func TestLazyTransactionsLoseNoUpdate(t *testing.T) {
	const writers, rounds = 4, 25
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(n); insert into t values(0)")
		increment := func(tx *sql.Tx) error {
			var n int
			if err := tx.QueryRow("select n from t").Scan(&n); err != nil {
				return err
			}
			_, err := tx.Exec("update t set n = ?", n+1)
			return err
		}
		ctx := driver.WithTxLock(t.Context(), driver.TxLockLazy)
		var all sync.WaitGroup
		for range writers {
			all.Go(func() {
				for range rounds {
					if err := driver.RunTx(ctx, pool, nil, increment); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		if got := number(t, pool, "select n from t"); got != writers*rounds {
			t.Errorf("the counter is %d", got)
		}
	})
}
