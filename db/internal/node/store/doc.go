// Package store changes the databases: it turns a command into an entry of the log and returns the result.
//
// A [Store] works on the leader, for one database. It holds the write lock, which single writes share and a transaction ([Tx])
// has alone. It stamps each command, checks the disk space, releases the lock when the command has its place in the order of the
// log, and waits until the entry is applied. Its [Uploads] restores a file. A long write has the lock alone while
// all nodes execute it, and is proposed afterwards. Only this package chooses the path of a write, see path.go.
//
// A session executes a script with [Store.Write]. In a transaction it calls [Tx.Run] and [Tx.Prepare], and receives the
// results in a [Sink].
//
// [Stores] contains the Store of each database that is in use. It proposes the commands about the cluster, and takes the locks
// of several databases for the changes that affect them. An [Upgrader] changes the execution version.
//
// # Locks
//
// Only this package takes these locks, in this order. The first four are of type fairLock.
//
//  1. Stores.commands: held by a command that needs the locks of several databases (multiLock).
//  2. Store.beginLock: shared by the open concurrent transactions, and held by [Stores.Quiesce].
//  3. Store.writeLock: shared by single writes, and held by a transaction or a command that must be alone.
//  4. shared.rightsLock: shared by commits, and held by the removal of a right.
//  5. Store.queueing: held while a command gets its place in the order of the log.
//
// A concurrent transaction or a single write may wait for rows (package rowlock) before the third.
//
// The engine takes its own locks after these. A multiLock has no order among databases, and may return to the begin
// locks. Therefore it gives up what it holds when an attempt takes too long.
//
// The package knows a session only as an [Owner], and does not wait for a leader: each call names the term in which this node leads.
package store
