// Package disk knows the free space of the members, and keeps a reserve for deletions and administration.
//
// A [Volume] asks the file system. [Reports] contains the newest figures of all members, which the transport exchanges. A
// [Monitor] decides with them whether the leader may propose a write, and a [LogPolicy] how much space the Raft log
// gets. The package never refuses an entry that is in the log:
// replicas would diverge.
package disk
