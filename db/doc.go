// Package db embeds a node of rsqld in your program. Its instances form a cluster, and each reads a replicated SQLite
// database without a network:
//
//	node, err := db.Open(ctx, db.Config{
//		Data:       "data",
//		Join:       []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, // the machines of all instances
//		JoinSecret: os.Getenv("JOIN_SECRET"),
//		Init:       true,
//		InitNodes:  3,
//		Logger:     slog.Default(),
//	})
//	if err != nil {
//		return err
//	}
//	defer node.Close(context.Background())
//	pool := sql.OpenDB(node.Connector())
//	defer pool.Close()
//
// The instances may start in any order: the first statement waits for the cluster within its context. With only Data,
// [Open] starts a cluster of one node. docs/embedding.md is the guide, and the sections below describe what a node
// does.
//
// # Requests
//
// A write becomes one entry of the log. A majority of the voters stores it, every node applies it, and the leader then
// answers. A follower relays writes to the leader. The client's node executes a read, at the level that the client chose:
//
//	local         reads the entries that the node has applied
//	session       also includes all that the session has read or written (Execute.min_index)
//	linearizable  includes all entries that were committed when the read began
//	strong        is like linearizable, and the leader executes it
//
// The answer to a write has one of three meanings: the write is done; it is certainly not done; or its outcome is unknown. An error
// with retry "same" permits the client to send the whole request again: either nothing of it was executed, or the engine
// recognizes the session and the number of the write and executes it once. If a script fails after some statements, their results are sent
// before the error, and the error does not permit a repetition.
//
// A session executes one request at a time, and answers Cancel and Ping meanwhile. An invalid request ends only its own
// session. A client that does not read its rows for 30 seconds loses its session.
//
// A node that knows no leader holds writes until 500 ms (Config.NoLeaderWait) after its last contact with a quorum, or longer if the
// voters are distant. Then it refuses them with class no_quorum. Reads at level local continue.
//
// # Transactions
//
// A read-write transaction runs on the leader. Each database has a write lock, for which other writes wait. An
// exclusive transaction holds it until its end, and a concurrent one during each statement. The engine executes and
// records its statements, and undoes them at the commit. The record then becomes one entry, which every node executes. The entry is
// valid only in the term in which the transaction began, and only if each statement has the result that the client got. If another
// node becomes the leader, the transaction ends without effect. A read-only transaction reads a snapshot of the client's node.
//
// # Members
//
// The log contains the configuration: which nodes vote and which only learn. A replicated table contains their names,
// addresses and keys. A node joins with a token or the join secret as a learner. The leader promotes it when it has caught up, unless it is to stay a
// learner or the cluster has enough voters. A node with a new address announces it to the cluster.
//
// # Time
//
// The time of the cluster never decreases unless an administrator sets it. A node whose clock is more than 5 s
// (Config.MaxClockAhead) ahead of the median of the voters neither leads nor provides times. Of two voters it is unknown whose clock is
// wrong.
//
// # Faults
//
// These words have one meaning each, in the code, the commands and the logs:
//
//	word        concerns                       started by                        effect
//	repair      the damaged log of one node    the node, when it starts          The log begins after the entries that the database has
//	                                                                             applied. The leader sends missing entries again.
//	heal        the database of one node       the node, when it cannot apply    Another node sends a snapshot, which replaces the
//	                                           the log                           database. The log remains.
//	quarantine  the database of one node       the node, when its result chain   The node serves no requests until it has healed.
//	                                           differs from that of the majority
//	verify      the content of all nodes       an administrator (.verify)        Each node hashes its content as of one entry. A copy
//	                                                                             that differs from the majority is healed.
//	restore     the data of the cluster        an administrator (.restore)       A backup replaces the tables of the users on all nodes.
//	recover     a cluster that has lost its    an administrator (rsqld recover,  One stopped node becomes the only member, in a new
//	            majority permanently           package offline)                  epoch. Members of the old epoch are refused.
//
// # Parts
//
// This package opens and closes a node, and connects its parts: an engine that executes SQL deterministically, a
// replica of the log, and a transport. db/internal/node/doc.go follows a write through them.
package db
