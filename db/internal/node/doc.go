// Package node has no code. The packages below it are the parts of a node, which package db creates and connects.
//
// Start reading at Node.connect in db/assemble.go. It joins the three things that a node is built around: the QUIC
// endpoint, the Raft replica and the engine. Node.assemble then creates the parts. A part owns its state and receives
// what it needs in its Config. None knows the node.
//
// # One write
//
// A client sends an INSERT to a follower:
//
//	follower                        leader                         every member
//
//	session ── a QUIC stream ─────> session
//	                                store
//	                                replica ── QUIC streams ─────> replica: writes its log
//	                                        <─ acknowledgements ──
//	                                commits at a majority ───────> applier: engine.Set.Apply
//	session <─ the result ───────── session
//
// The steps are:
//
//  1. The endpoint (package transport) accepts the client's connection, and passes it to session.Server.ServeRemote.
//  2. The session classifies the statement as a write (session/execute.go). It asks package cluster for the leader, and
//     relays the request to it on a stream of the QUIC connection between the two nodes (session/relay.go).
//  3. The leader's session lets package access check the role, builds a command, and calls store.Store.Write.
//  4. The store takes the write lock of the database, stamps the command with the time and a random seed, lets package
//     disk check the space, and proposes it (store/proposal.go).
//  5. The replica (raft/replica) makes the command an entry. It writes the entry to its log (raft/wal) while the
//     endpoint sends it to the other members over QUIC. The entry is committed when a majority of the voters has it on
//     disk.
//  6. On every member, the replica's applier passes the committed entries in their order to engine.Set.Apply, which
//     executes the statement on SQLite with the time and the seed of the entry.
//  7. The leader's result returns through the store to its session, and through the relay to the follower. That waits
//     until it has applied the entry too, and answers the client.
//
// docs/contributing/internals.md follows a read, a transaction and a long write in the same way.
//
// # Parts
//
// These serve clients:
//
//	session    frames, logins, requests, transactions, and relays to the leader
//	admin      the requests that are not SQL, such as those for users, members, backups and the change feed
//	access     roles and the audit log
//	store      the write lock, proposals, the leader's transaction, restores and upgrades
//	rowlock    lets concurrent transactions wait for the rows of others
//	longwrite  lets all members execute a long write, and decides whether it gets an entry
//
// These keep the cluster together:
//
//	cluster    the members, the leader, questions to peers, clocks, the age of the data
//	address    where a node listens, and which address it advertises
//	join       the side of a new node in a join, and the founding of a cluster
//	member     admission of nodes, changes of the voters, and preferred leaders
//	trust      certificates, keys and the rotation of the CA
//	verify     the consistency check
//	heal       replaces copies that are damaged or differ, and judges entries that fail
//	disk       free space and the reserve
//	migrate    converts a data directory of the first release
//
// These inform operators:
//
//	report     status, readiness, metrics and the live state
//	survey     the health checks and their warnings
//	incident   past events that an operator must know of
//	measure    counters and traces
//	logqueue   keeps a stalled reader of the log output from stopping the node
//
// All parts use fault for the errors of requests, and task for goroutines and waits.
package node
