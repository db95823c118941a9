// Package oracle compares a cluster with plain SQLite. Unlike a comparison of replicas with each other, it finds mistakes that
// all nodes share.
//
// # Model
//
// A seed determines a script: a schema, about 40 random requests, and the options under which they run. At least a third of the
// requests fail after they have changed a row, because most mistakes are in what a failure leaves behind. Each request goes to
// the model, which is a connection of modernc.org/sqlite, and through a door to one of three nodes. A door is the driver, the
// API of libSQL, or a route of rqlite.
//
// After each request, the answers, the state of the transaction, the schema and all tables must be equal. After the script, each
// replica must have the rows of the model, and so must a database that is built from the change feed. A script with a difference
// is reduced to the requests that cause it.
//
// The cluster has three databases. Three consecutive seeds run at the same time, each in another database and with its own model.
//
// Transactions are pipelined or concurrent. A concurrent one that runs alone must get the IDs that SQLite gives.
//
// In an interleaving, several clients run transactions of both kinds at the same time, and the leader may be killed. The model then
// executes the committed transactions one after the other, in the order of their commits. All answers and the
// final rows must be equal. Under always-concurrent this includes the IDs, and a reader that polls misses no row.
// Otherwise IDs may have gaps, and each new one must be the largest, unless its transaction has asked to be concurrent
// and does not look at their order.
//
// A session script (session_test.go) changes and uses the state of a session: transactions, savepoints, pragmas and counters. Its
// statements vary in spelling and in their grouping into texts. It runs through database/sql, the shell, libSQL, rqlite and the
// console's editor. Each gives the answers and tables of one connection of the model, or a refusal before rows change.
//
// # Contract
//
// The comparison accepts only the differences in accepted.go. Each of them is a row of a table in docs/sql.md.
//
// The same doors, and the shell, also prove the rule for errors (rule_test.go): an error means that nothing has changed, unless it
// says "unknown" or "executed".
//
// `make test` runs the first seeds, `.ci/search engine` new ones, and `make oracle SEEDS=2000` many. This command
// repeats one:
//
//	go test ./testcluster/internal/oracle -run TestSameAsSQLite -seed 123 -seeds 1
//
// # Limits
//
// In a script, nodes restart only between requests and outside of transactions. The network has no faults: packages sim and whole
// test those. Scripts use no times and no random numbers, which the model could not predict.
package oracle
