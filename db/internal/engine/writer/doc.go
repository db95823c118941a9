// Package writer executes entries on one connection. [Writer.ApplyBatch] applies committed ones in one SQLite
// transaction. The same code executes the statements of transactions, pending entries and trials, which are rolled
// back.
//
// The package is replicated: a change that alters the result of an entry needs a new execution version. The clock and
// the random numbers of SQL come from the entry, and all else that belongs to the node from the [Config].
//
// A Writer must be used by one goroutine at a time, see package txn. After an error of the environment it must be
// closed.
package writer
