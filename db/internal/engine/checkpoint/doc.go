// Package checkpoint moves SQLite's write-ahead log to the database without making the writer wait for the disk, see
// [Checkpointer].
//
// The package is local to a node. A checkpoint that fails loses no data: the rows remain in the log, which grows. The
// package does not make commits durable.
package checkpoint
