package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/rsqld/rsqld/db/driver"
)

// A terminal is one client of an application.
type terminal struct {
	id       int // counts from 0
	random   *rand.Rand
	db       *sql.DB
	locks    bool      // the system has FOR UPDATE
	deadline time.Time // after which nothing is retried
	tally    *tally
}

// A tally counts the work of all terminals of a database since it was filled.
type tally struct {
	mu           sync.Mutex
	transactions int
	failed       map[string]int // first attempts, by the name of the transaction
	acknowledged map[string]int
}

func newTally() *tally { return &tally{failed: map[string]int{}, acknowledged: map[string]int{}} }

// failures returns the failed first attempts per 1,000 transactions: what a program without retries would see.
func (t *tally) failures() float64 {
	sum := 0
	for _, n := range t.failed {
		sum += n
	}
	return 1000 * float64(sum) / float64(max(t.transactions, 1))
}

// errRollback is returned by a transaction that the application wants to roll back.
var errRollback = errors.New("an intended rollback")

// transact runs body in a transaction until that is committed, and then counts the work that body has declared.
func (t *terminal) transact(name string, body func(*attempt)) error {
	var a attempt
	err := t.retry(name, func(ctx context.Context) error {
		tx, err := t.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		a = attempt{tx: tx, work: map[string]int{}}
		body(&a)
		switch a.err {
		case nil:
			return tx.Commit()
		case errRollback:
			clear(a.work)
			return tx.Rollback()
		}
		// The rollback fails with a conflict if the error of the body may be due to rows that were never committed.
		return errors.Join(a.err, tx.Rollback())
	})
	if err == nil {
		t.acknowledge(1, a.work)
	}
	return err
}

// write executes a statement outside of a transaction. Its failure counts, but its success is no transaction.
func (t *terminal) write(name, statement string, args ...any) error {
	err := t.retry(name, func(context.Context) error {
		_, err := t.db.Exec(statement, args...)
		return err
	})
	if err == nil {
		t.acknowledge(0, map[string]int{name: 1})
	}
	return err
}

func (t *terminal) acknowledge(transactions int, work map[string]int) {
	t.tally.mu.Lock()
	defer t.tally.mu.Unlock()
	t.tally.transactions += transactions
	for what, n := range work {
		t.tally.acknowledged[what] += n
	}
}

// retry calls try until it ends without a conflict. It asks the driver of rsqld for the write lock when
// [driver.RunTx] would. The other drivers ignore that.
func (t *terminal) retry(name string, try func(context.Context) error) error {
	ctx := context.Background()
	for attempts := 1; ; attempts++ {
		err := try(ctx)
		switch {
		case err == nil:
			return nil
		case !isConflict(err):
			return fmt.Errorf("%s: %w", name, err)
		case time.Now().After(t.deadline):
			// The conflict is not wrapped, because load would repeat the whole operation.
			return fmt.Errorf("%s has failed %d times: %v", name, attempts, err)
		case attempts == 1:
			t.tally.mu.Lock()
			t.tally.failed[name]++
			t.tally.mu.Unlock()
		}
		if attempts == driver.RunTxConflicts {
			ctx = driver.WithTxLock(ctx, driver.TxLockImmediate)
		}
	}
}

// isConflict reports whether a transaction was rolled back because of others.
func isConflict(err error) bool {
	const transactionRollback = "40" // the class of serialization failures and deadlocks
	failed, isPostgres := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, driver.ErrBusy) || isPostgres && strings.HasPrefix(failed.Code, transactionRollback)
}

// locking returns a clause that locks rows, if the system has such clauses.
func (t *terminal) locking(clause string) string {
	if t.locks {
		return " " + clause
	}
	return ""
}

func (t *terminal) between(low, high int) int { return low + t.random.IntN(high-low+1) }

// skewed is NURand of TPC-C (clause 2.1.6), which prefers some values.
func (t *terminal) skewed(mask, low, high int) int {
	return ((t.between(0, mask)|t.between(low, high))+7)%(high-low+1) + low
}

func (t *terminal) letters(shortest, longest int) string {
	text := make([]byte, t.between(shortest, longest))
	for i := range text {
		text[i] = byte('a' + t.random.IntN(26))
	}
	return string(text)
}

func now() int64 { return time.Now().UnixMicro() }
