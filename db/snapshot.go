package db

// A Healer connects the replica, which determines who needs a snapshot, with the transport, which transfers it, and
// package snapshot, which defines its content.

// snapshotDir is the name of the directory for incoming snapshots and temporary copies.
const snapshotDir = "snapshots"
