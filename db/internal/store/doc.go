// Package store changes the databases: it turns a command into an entry of the log and returns the result.
//
// A [Store] works on the leader, for one database. It holds the write lock, which single writes share and a transaction ([Tx])
// has alone. It stamps each command, checks the disk space, releases the lock when the command has its place in the order of the
// log, and waits until the entry is applied. Its [Uploads] restores a file.
//
// [Stores] contains the Store of each database that is in use. It proposes the commands about the cluster, and takes the locks
// of several databases for the changes that affect them. An [Upgrader] changes the execution version.
//
// The package knows a session only as an [Owner], and does not wait for a leader: each call names the term in which this node leads.
package store
