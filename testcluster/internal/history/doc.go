// Package history, which is for rsqld's own tests, checks a history of transactions for strict serializability: whether
// one order of all transactions explains every answer that the clients received.
//
// # Model
//
// A [Transaction] appends unique values to lists and reads lists. A list only grows, and a read returns all of it, so
// that the reads reveal the order of the appends: "Elle: Inferring Isolation Anomalies from Experimental Observations"
// (Kingsbury, Alvaro, 2020). From the order follow the dependencies between transactions:
//
//	ww  the second appends to a list after the first
//	wr  the second reads what the first appended last
//	rw  the first reads a list without what the second appends next
//
// In addition, a transaction depends on those that ended before it began. This applies to every transaction that is not
// Stale, and to a Stale one within its session. The history is strictly serializable if the dependencies have no cycle.
// [Check] returns an [Anomaly] with a short cycle for each strongly connected component of the graph.
//
// An [Operation] may also return or store the time of the database. This time never decreases in the order, so a transaction
// depends on those that have seen an earlier time than it has.
//
// A transaction with an unknown outcome counts as committed if a transaction that counts has read one of its values.
// It may take effect late, but not after a later transaction of its connection that has appended and committed.
//
// From the first append on, reads are provisional: they may show values that are never committed, and the transaction then
// must not commit. Reads before the first append are final, and so are those before [Transaction.Confirm]. The final reads of a
// transaction that does not commit are checked as a transaction of their own.
//
// # Anomalies
//
//	invalid history       a value is appended to one list twice: the history cannot be judged
//	internal              a transaction contradicts itself
//	unwritten value       a read returns a value that no transaction appended
//	duplicate append      a read returns a value twice
//	aborted read          a read returns a value of an aborted transaction or of a savepoint that was rolled back
//	intermediate read     a read returns some of the values that one transaction appended to a list
//	incompatible orders   no read is a prefix of the other
//	lost append           a committed value is in no read, and one of the reads began after the commit
//	G0                    a cycle of ww
//	G1c                   a cycle of ww and wr
//	G-single              a cycle with one rw
//	G2                    a cycle with several rw
//	…-realtime            the same, with the order of time in it
//	clock                 a cycle with the order of the times that the transactions have seen
//
// # What it does not do
//
// Provisional reads of aborted transactions may come from different moments, and are compared only with the appends of
// the transaction itself. An append that no read of the list shows is ordered only relative to appends that reads show.
package history
