// Package replica, which is for rsqld's own use, runs one member of a cluster: it connects the consensus core of
// package raft with a clock, a durable log, peers and a state machine.
//
// # Model
//
// A Handler is the member without goroutines. Each kind of event is a method (a message arrives, a tick passes, a write
// is durable, proposals arrive), and Process executes the output of the core through the small interfaces of
// Environment. A Handler is deterministic: the simulator calls the same methods from one goroutine, in virtual time.
//
// A Replica runs a Handler in goroutines:
//
//	goroutine  owns                                  passes work to
//	loop       the handler, with its lock            log writer, applier, loader, transport
//	tick       the handler, with its lock            the same
//	callers    the handler, if its lock is free      the same; the loop for a single write
//	log writer the log's Append                      the handler, if its lock is free
//	applier    the calls of the state machine        waiters: results; loop: failures
//	loader     reads of old entries for peers        loop: the entries
//
// All events arrive in the inbox. A turn takes all of them, passes them to the handler, then at most one tick (the
// ticker holds no more, so a paused process makes up for one tick only), and calls Process. The goroutine that delivers
// an event runs the turn itself if the handler lock is free, because waking the loop costs more than a turn. Otherwise
// the loop runs a turn after the current one.
//
// The handler lock is never held across I/O, so heartbeats and ticks wait for no disk, no state machine and no peer.
//
// # Batches
//
// Proposals that arrive while a batch of the leader is not committed form the next batch: one log entry each, but one
// record, one append, one acknowledgement and one Apply for all. A batch costs the same with one entry or with fifty;
// sending each entry immediately cost 64 proposers a quarter more processor time. A tick takes waiting proposals in any
// case, so a stalled disk or peer delays a proposal by at most one tick. There is no timer and no setting. Reads share
// rounds in the same way.
//
// A follower applies committed entries immediately only if a client waits for one (Expect). Otherwise it waits up to 5 ms for
// more of them.
//
// # Log writes
//
// The loop itself writes a single write, between two turns and without the handler lock: passing it to another
// goroutine costs a third of the throughput of a single proposer. Meanwhile other goroutines run the turns. If the disk
// takes longer than a tick, the tick goroutine runs the turns of the loop. Under load the log writer makes one record
// of all waiting writes, and the next batch is prepared during its sync. A new commit index alone is never written.
// About 50 ms after the newest record, wal.Mark writes the idle marker.
//
// # Outcome of a proposal
//
// A proposal waits under the EntryID that the core assigned. When an entry with this id is applied, the proposal gets
// its result. When an entry of another term is applied at this index, it gets ErrDropped. A lost leadership, the end of
// a context and a stop of the replica leave the outcome open: the proposal gets ErrOutcomeUnknown.
//
// # Failures
//
//   - A failed log write stops the replica (Done, Err): the content of the disk is unknown, and an index must not be
//     used twice in a term.
//   - An error of the state machine pauses applying (ApplyErr). The member transfers its leadership and retries after
//     100 ms, then after twice the time, up to 1 s, from the position that Machine.Base returns.
//   - A leader whose disk completes no write for 1.5 s (or 5 T) transfers its leadership to a voter whose disk does,
//     unless the caller decides that (Config.WatchesDisk). It steps down if the voters cannot show that their disks
//     work, because they wait for entries that are only on its disk.
//   - A leader accepts no proposals if the log cannot create its next segment (RoomErr), and transfers its leadership.
//     Writes that the log must accept wait until there is space. A node without space, or one that the layers above
//     declare unfit (SetFit), leads only if no other voter can.
//   - A full inbox drops messages, as a network may. A full queue of proposals returns raft.ErrBusy.
//
// # Snapshots
//
// A Handler sends the content of a raft.Snapshotter to peers that need entries from before the beginning of the log
// (snapshots.go). An installation first replaces the state machine, then writes the record in the log, then
// acknowledges; Rebase repairs the log after a crash between the first two. A Replica reads snapshots from its machine
// and passes them to Config.Snapshots, each in its own goroutine (snapshotsender.go), and installs those of peers
// (InstallSnapshot). Once a second, and immediately near the limit of the log, it removes entries that are not needed
// (compaction.go, retention.go).
//
// # What it does not do
//
// The package does not forward proposals to the leader, does not create the log, and changes no setting of the process.
// A blocked fdatasync occupies one P of the Go scheduler until the runtime retakes it, so a program should run with
// GOMAXPROCS of at least 4, also on two cores: 43,000 became 78,000 proposals per second. The main program of rsqld
// does so.
package replica
