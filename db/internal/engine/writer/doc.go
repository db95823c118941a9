// Package writer executes entries on one connection. [Writer.ApplyBatch] applies committed ones in one SQLite
// transaction. The same code executes the statements of transactions, pending entries and trials, which are rolled
// back.
//
// The package is replicated: a change that alters the result of an entry needs a new execution version. The clock and
// the random numbers of SQL come from the entry, and all else that belongs to the node from the [Config].
//
// A Writer must be used by one goroutine at a time, see package txn. After an error of the environment it must be
// closed.
//
// # Explicit ids
//
// An insert can be rewritten to take or to skip the ids that concurrent transactions reserve, if that cannot change its
// effect. This holds for INSERT … VALUES and INSERT … DEFAULT VALUES of up to 64 KiB in which every row omits its id or
// gives NULL. It includes tables with only a hidden rowid, and upserts whose ON CONFLICT can apply only to the id.
//
// These keep automatic ids:
//
//   - inserts with SELECT, WITH, OR … or another ON CONFLICT, and those that mix ?1 with other forms of parameters
//   - inserts into a virtual table, or into a table whose definition has a clause ON CONFLICT
//   - inserts into a table with a BEFORE INSERT trigger, or with a trigger that uses REPLACE or inserts into the same
//     table
//   - inserts of several rows, if a trigger updates or deletes rows
package writer
