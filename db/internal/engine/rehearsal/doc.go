// Package rehearsal executes a long write on the writer of its database before the write is in the log, and keeps the
// SQLite transaction open. When the entry arrives, the applier adopts this transaction and only commits it.
//
// A rehearsal is a cache. A node without one executes the entry, with the same result. Anything else that needs the
// writer therefore simply discards it. Unlike an entry, it is subject to the memory and the disk space of this node.
//
// The package knows one database on one node. Package longwrite decides whether an entry follows.
package rehearsal
