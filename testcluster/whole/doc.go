// Package whole, which is for rsqld's own tests, simulates complete nodes in virtual time. Nodes of package db, with
// SQLite, sessions, relays, QUIC and the log, and real drivers run in one bubble of [testing/synctest] with a simulated
// network. The package tests everything above the consensus core, which package sim tests faster and reproducibly.
//
// # Model
//
// [Start] starts a [Cluster] and runs a test on it. The test talks to the nodes with [Node.Query], [Cluster.Connector],
// [Cluster.HTTPTransport] or [Network.Dial]. [Run] adds tables for a [Client] and the checks below.
//
// A [Node] can be killed, between or within operations on its files,
// lose its power (unsynced writes are undone, in the log and in SQLite), get an older disk, run twice, and have a wrong
// clock. The [Network] drops the packets of any [Way], or those above a size. A [Tap] interrupts a client's stream
// after any frame. [Cluster.Harm] injects these faults at random, and [Cluster.Load] runs clients meanwhile.
// Some of their calls have short deadlines. In a transaction, the clients then repeat the statement or roll back.
// Most of them spread their sessions, and each program uses one of the databases. [Cluster.Churn] creates, restores and drops
// a further database. [Cluster.Pool] runs an application with database/sql,
// [Cluster.Crowd] runs clients without pauses, and [Network.Place] sets distances.
//
// # Checks
//
// A [Client] sends requests of every [Kind], and the [Ledger] of its database records the answers. When the test returns, Run ends all
// faults and checks:
//
//   - An acknowledged write was executed once, a refused one never, and one with an unknown outcome at most once.
//     Transactions are atomic.
//   - A write with an unknown outcome does not take effect after a later, acknowledged write of its client. This is
//     checked among the transactions on lists, and among the inserts outside of transactions.
//   - Each answer belongs to its request: the id of its row, its rows, its number of results.
//   - No correct request has an error that blames the request.
//   - A session sees its own writes, and at least the rows that another session of the same connector has seen. A
//     read that names no level sees every acknowledged row.
//   - One order of all transactions, pipelined and concurrent, explains all reads (package history). This includes the reads
//     of transactions that did not commit, unless they were provisional. The times that transactions have read or stored
//     do not decrease in this order.
//   - A database exists from its creation until its drop, and has nothing of an earlier one with its name.
//   - No node finds a damaged database, unless [Node.Damage] was called.
//   - Each client can write again.
//   - The databases of all nodes, including the internal tables, are equal and undamaged.
//
// # How to add a scenario
//
//	func TestFollowerDies(t *testing.T) {
//		Run(t, Options{}, func(c *Cluster) {
//			client := c.Client(2, 3) // prefers node 2
//			n := c.Follower()
//			n.Kill()
//			if err := client.Do(Script, time.Minute); err != nil {
//				c.Error(err)
//			}
//			n.Start()
//		})
//	}
//
// Report failures with the methods of the Cluster, not with those of the outer t. Time passes only while all goroutines
// wait, so time.Sleep is exact and costs nothing. Time stops permanently if a goroutine waits for a mutex whose holder
// waits for time or packets. It also stops while a statement computes, so a test that interrupts one sets
// [Options.RealTime]. A bubble permits no subtests.
//
// # Limits
//
// A seed reproduces the faults and the timeouts of the nodes, but not the whole run, because the scheduling of
// goroutines is random. Therefore a failure prints the events around it. All nodes share one monotonic clock. Computation takes no time, so overload is
// not simulated.
package whole
