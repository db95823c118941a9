package cli

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/rsqld/rsqld/db/driver"
)

// transactions contains, for each workload of transactions, a function that returns the statements of the next one.
var transactions = map[string]func(*benchmark) []driver.Request{
	"tx": (*benchmark).readAndUpdate, "create": (*benchmark).create, "tpcb": (*benchmark).deposit,
}

// beginTexts contains the statement that begins each kind of transaction.
var beginTexts = map[driver.TxLock]string{
	driver.TxLockDeferred: "BEGIN", driver.TxLockImmediate: "BEGIN IMMEDIATE", driver.TxLockConcurrent: "BEGIN CONCURRENT",
	driver.TxLockExclusive: "BEGIN", // only the configuration of the driver can select this kind
}

// readAndUpdate reads one row and updates as many as a batch has.
func (b *benchmark) readAndUpdate() []driver.Request {
	statements := []driver.Request{{SQL: "SELECT v FROM " + b.table + " WHERE k = ?", Args: []any{b.key(1)}}}
	first := b.key(b.batch)
	for i := range int64(b.batch) {
		statements = append(statements, driver.Request{SQL: "UPDATE " + b.table + " SET v = ? WHERE k = ?", Args: []any{benchValue, first + i}})
	}
	return statements
}

func (b *benchmark) create() []driver.Request {
	return []driver.Request{{SQL: b.insert + " RETURNING k", Args: values(b.batch)}}
}

// The size of the bank of the workload tpcb.
const (
	bankBranches = 10
	bankTellers  = 10 * bankBranches
	bankAccounts = 100_000
	bankMaxDelta = 5000
)

// bankTables returns the tables of TPC-B, whose rows have about 100 bytes. Their names begin with that of the history.
func bankTables(history string) []benchTable {
	balances := func(suffix string, rows int) benchTable {
		return benchTable{history + suffix, "k INTEGER PRIMARY KEY, balance INTEGER, filler BLOB",
			fmt.Sprintf("WITH RECURSIVE keys(k) AS (VALUES (1) UNION ALL SELECT k + 1 FROM keys LIMIT %d) SELECT k, 0, zeroblob(84) FROM keys", rows)}
	}
	return []benchTable{
		balances("_branch", bankBranches), balances("_teller", bankTellers), balances("_account", bankAccounts),
		{name: history, columns: "account INTEGER, teller INTEGER, branch INTEGER, delta INTEGER, at TEXT"},
	}
}

// deposit adds an amount to an account, a teller and a branch, reads the account, and records the amount in the history.
func (b *benchmark) deposit() []driver.Request {
	account, teller, branch := 1+rand.Int64N(bankAccounts), 1+rand.Int64N(bankTellers), 1+rand.Int64N(bankBranches)
	delta := rand.Int64N(2*bankMaxDelta+1) - bankMaxDelta
	add := func(suffix string, key int64) driver.Request {
		return driver.Request{SQL: "UPDATE " + b.table + suffix + " SET balance = balance + ? WHERE k = ?", Args: []any{delta, key}}
	}
	return []driver.Request{
		add("_account", account),
		{SQL: "SELECT balance FROM " + b.table + "_account WHERE k = ?", Args: []any{account}},
		add("_teller", teller),
		add("_branch", branch),
		{SQL: "INSERT INTO " + b.table + " VALUES (?, ?, ?, ?, CURRENT_TIMESTAMP)", Args: []any{account, teller, branch, delta}},
	}
}

// transact executes statements as a transaction. It repeats conflicts as driver.RunTx does, but no other errors, so that
// the results show them.
func (w *worker) transact(ctx context.Context, lock driver.TxLock, statements []driver.Request) error {
	for range driver.RunTxConflicts {
		if err := w.attempt(ctx, beginTexts[lock], statements); !errors.Is(err, driver.ErrConflict) {
			return err
		}
		w.conflicts++
	}
	return w.attempt(ctx, "BEGIN EXCLUSIVE", statements)
}

// attempt rolls back the transaction after an error.
func (w *worker) attempt(ctx context.Context, begin string, statements []driver.Request) error {
	err := execute(ctx, w.client, driver.Request{SQL: begin})
	for i := 0; i < len(statements) && err == nil; i++ {
		err = execute(ctx, w.client, statements[i])
	}
	if err == nil {
		err = execute(ctx, w.client, driver.Request{SQL: "COMMIT"})
	}
	if err == nil || w.client.Transaction() == driver.TxNone {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), benchTimeout)
	defer cancel()
	return errors.Join(err, execute(ctx, w.client, driver.Request{SQL: "ROLLBACK"}))
}
