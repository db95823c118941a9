// Package sim, which is for rsqld's own tests, is a deterministic simulator of whole clusters. One goroutine runs a
// cluster in virtual time, determined by one seed. The simulator uses the real consensus core (raft), event handler and
// applier (raft/replica), log (raft/wal) and receiver of snapshots (snapshot.Arrivals) with simulated disks, networks
// and clocks. It injects faults and checks the invariants after each event.
//
// # Model
//
// A World is a heap of events. Messages, ticks, completed writes, applied entries, clients and the nemesis are
// functions with a time, and virtual time jumps from one event to the next. Every part has its own random number
// generator, derived from the seed and the name of the part, so that an additional random number in one part does not
// affect the others. The same Options produce the same run, which a hash over all events verifies.
//
// A node consists of a Disk, a state machine and, while it runs, a process: replica.Handler, replica.Applier and
// wal.WAL. Calls of the log are synchronous and take no time; the world executes each when it completes. A crash before
// that executes nothing of it. Crashes within a call happen at crash points of the disk, which counts every write,
// sync, rename and removal. The state machine is a hash-chained map that loses its newest part in a power failure.
//
// In a quarter of the worlds, clients also run pipelined and concurrent transactions. These are a model of the protocol
// of package db on the real handler: a transaction reads the leader's pending commands, and its entry names the chain
// that it expects. Package whole tests the implementation.
//
// The seed determines the size of the cluster (1 to 7 voters), the rates of lost, duplicated, delayed and blocked
// messages, the rates of the clocks, small limits, and how often the nemesis causes each fault:
//
//   - crashes with and without power failure, deaths within an operation, pauses up to 10 s;
//   - partitions of groups, of one node, of single directions and of random graphs, and delayed directions;
//   - leadership transfers, membership changes of one or several nodes, new nodes;
//   - stalled and full disks, failed operations, damage to durable data, empty disks, disks that return to an older
//     state;
//   - leaders that are disconnected until they need a snapshot, and snapshots that are interrupted after any chunk.
//
// An Atlas limits the damage: no entry may be lost on a majority.
//
// # Invariants
//
//	election-safety         at most one leader per term
//	leader-append-only      a leader does not truncate its log
//	log-matching            an entry has the same content and predecessor on all nodes
//	leader-completeness     a leader has all entries that were committed in earlier terms
//	state-machine-safety    all nodes apply the same entry at an index; no committed entry is truncated
//	promises-are-durable    a term, vote or acknowledgement is durable before it is sent
//	promises-survive        a restarted node has all durable data, and does not vote twice in a term
//	commit-is-durable       committed entries are durable on a quorum
//	commit-is-final         no log that lacks a committed entry can win an election
//	applied-is-durable      applied entries are durable in the node's own log
//	quorums-intersect       the quorums of successive configurations intersect
//	one-open-configuration  a leader changes only a configuration that is committed
//	check-quorum            a leader without contact to a quorum steps down
//	monotone                terms and commit indexes never decrease
//	contiguous-writes       writes continue the log
//	log-limit               a log stays within its limit, even if peers lag
//	well-formed             no node gets a message that no correct node sends
//	no-copies               a leader sends an entry again only after the peer has answered an append
//	bounded-memory          the queues of a node stay within their limits
//	exactly-once            an acknowledged write was applied once, a refused one never, any other at most once
//	linearizable            the results are linearizable (porcupine)
//	serializable            a committed transaction has read the state before its entry
//	liveness                see below
//
// The simulator derives the durable state from completed writes. Sometimes, and at the end of a run, it also reads the
// disks without their volatile content.
//
// # Liveness
//
// After the phase of faults, the simulator selects a core: nodes that are a quorum in every possible configuration.
// Faults inside the core end, all others remain. Within 20 of the longest election timeouts the core must have a
// leader, acknowledge a write of every client, and have equal content on all members.
//
// # Limits
//
// The simulator does not run db, transport and SQLite, and cannot find races between goroutines. A seed may produce
// another run in the next version of the code.
//
// `make sim SEEDS=N` runs seeds. `make mutants` tests the simulator itself: it must detect each of a list of faults
// that are inserted into the source.
package sim
