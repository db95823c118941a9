// Package checkpoint moves SQLite's write-ahead log to the database without making the writer wait for the disk, see
// [Checkpointer].
//
// The package is local to a node. If a checkpoint cannot write, the rows remain in the log, which grows. If it cannot
// sync, the fuse of its connection ends all writes. The package does not make commits durable.
package checkpoint
