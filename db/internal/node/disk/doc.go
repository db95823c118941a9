// Package disk knows the free space of the members, and keeps a reserve for deletions and administration.
//
// A [Volume] asks the file system. [Reports] contains the newest figures of all members, which the transport exchanges.
// A [Monitor] decides with them whether the leader may propose a write, and a [LogPolicy] how much space the Raft log
// gets. The package never refuses an entry that is in the log: replicas would diverge.
//
// Before it refuses a write or a file, the leader lets the full voters release what they can spare ([Monitor.Release]).
// Package files has the order of those holders.
//
// # The size of the log
//
// The log normally keeps 64 MiB of entries. Its default limit is 1 GiB, or a quarter of the disk if that is less. The
// limit rises to a tenth of the databases if that is more, but at most to four times --memory. While a member is away,
// every node keeps up to four times the size of the databases for it. While a member catches up from a snapshot
// ([CatchUps]), the leader's limit rises to half of the free space, also at most to four times --memory. In all cases
// the log returns to its usual size when the space is needed ([ExtraLog]). --log-keep-bytes and --log-max-bytes set
// fixed sizes instead.
package disk
