// Package snapshot, which is for rsqld's own use, creates page-exact copies of a database and assembles them on other
// nodes.
//
// An Image reads content that does not change while the writer continues, such as a frozen database (Of), or a copy in
// a separate file (Compose). It keeps no read transaction, which would prevent SQLite from reusing its write-ahead
// log. Page-exact means that rowids, free pages and the layout of B-trees are those of the source. SQLite's choices that
// depend on them (the next rowid, query plans) therefore remain equal on all replicas. A logical copy or VACUUM INTO
// would not guarantee that.
//
//	Of ────> Image ── Manifest, Source ──> (transport) ──> Incoming ── complete, verified, synced ──> the engine installs it
//	                                                          ^ earlier transfers (Arrivals), this node's own database
//
// A Manifest contains the raft entry of the copy and the SHA-256 of each chunk of 1 MiB. The hash is the identity of a
// chunk, so chunks can come from any source: Arrivals keeps the file of an interrupted transfer, also from another
// sender or for another entry, and the database of a stale replica contains most chunks, because the layout is equal on
// all replicas. Incoming requests the others. If it holds different content at the position of a chunk, it describes
// that content (Outline) and receives only the blocks of 4 KiB that differ. It verifies every chunk.
//
// The package does not send anything (package db connects it with package transport), does not decide which node needs
// a snapshot (package raft does), and does not interpret the pages.
package snapshot
