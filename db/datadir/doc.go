// Package datadir, which is for rsqld's own use, reads and writes the files that identify a node and its state in its
// data directory.
//
//	node.json      ids, name, address and epoch of the node; renamed into place last: a directory that has it is complete
//	node.json.new  exists while a node is created; without node.json, the other files are incomplete
//	joining.key    private key of a node that joins; kept if the join is interrupted
//	addresses.json IP addresses at which members with host names were reached
//	archive-address where the node has last found the archive
//	quarantine     reason why the database must not be used; exists while the node is quarantined
//	LOCK           locked while a process uses the directory
//
// A [Dir] holds the lock. Its methods that write are atomic and durable: after a crash a file has its old or its new
// content. The package does not open the log (wal/), the database (db/) or the certificates (tls/).
// [Dir.Check] notices that the path leads to another directory than the locked one, as it does after a late mount.
package datadir
