// Package testcluster runs whole clusters in one process: complete nodes with data directories and QUIC over loopback
// sockets, connected by a Network that can drop, delay, duplicate and block packets per direction. `rsqld demo`
// uses it, and so do tests that need real sockets. Other tests of clusters use package whole.
//
// # Model
//
// A Cluster numbers its nodes from 1. Node 1 is the founder. Kill stops a node abruptly, and Restart starts it again
// with its directory and address. Partition separates groups of nodes, and Heal ends that. Clients can always reach
// every node. The log of each node is on a Disk that can stall, be full or fail, and each node has a clock that can be
// wrong (SetClock).
//
// # Limits
//
// A killed node loses nothing that it wrote to a file, synced or not. The tests in internal/process cover kill -9, and
// the tests of the log with simulated files cover power failures.
package testcluster
