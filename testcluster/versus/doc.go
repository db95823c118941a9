// Command versus runs the workloads of applications on two systems in turn, and prints their rates as a Markdown table.
//
//	versus -rsqld bin/rsqld [-pg DIRECTORY | -other PROGRAM [-other-client PROGRAM]]
//	       [-rounds 5] [-for 2s] [-apart 1ms] [-variants NAME,…] [-profiles DIRECTORY] [-v] [ROW…]
//
// One system is a cluster of three rsqld processes. The other one is PostgreSQL with two standbys, of which one must
// acknowledge a commit, or with -other a cluster of another build of rsqld. All clients use TLS on loopback, and
// all but those of http use database/sql. PostgreSQL runs at READ COMMITTED, which favours it. Both builds of rsqld
// are used through the driver in this command, unless -other-client names a build of the command with another one.
//
// The database is an ordinary one: it has a trigger, a full-text table, random keys and JSON documents. Fresh rows in
// the write-ahead log would hide costs, so it is checkpointed before the first row: the nodes of rsqld are restarted,
// and PostgreSQL runs VACUUM ANALYZE and CHECKPOINT. The answers to the queries on these tables must equal what this
// command computes. The workload http uses the libSQL API of rsqld over HTTPS, and the usual protocol of PostgreSQL.
//
// The round trip of a row delays only its clients. -apart delays every packet of both systems, also between their
// servers, as a real network does. It needs root and the command ip, and runs in a network namespace of its own.
//
// An operation that rsqld ends with a conflict is repeated, and counts once. Any other error ends the comparison, and
// so does a table that does not hold exactly what was acknowledged.
//
// The applications, such as tpcc, are mixes of transactions that contend for rows. Each has a table of its own
// with a line for each variant: PostgreSQL at READ COMMITTED and at SERIALIZABLE, rsqld with exclusive and with
// concurrent transactions. tpcc also runs with concurrent transactions at the level linearizable, and through a drop-in
// replacement whose database has the setting always-concurrent. Each variant begins with a new database. Its failures
// are the transactions whose first attempt has failed since then, also in the warm-up. After the last round, the tables
// must meet the conditions of the application.
//
// With -cold GB, it measures the latencies of 500 random writes a second to one rsqld node and to one PostgreSQL
// server, each started with none of its files in the page cache. -keep DIRECTORY keeps their databases for later runs.
//
// With -whole ROWS, it measures the import, the backup, the dump, the restore and the copy to a new node of one table,
// on one rsqld node and on one PostgreSQL server.
//
// The command needs Linux. It connects only to servers that it has started, and removes them and their files at its end,
// also after an error or Ctrl-C. It is a module of its own, so that users of rsqld do not download the driver of
// PostgreSQL.
package main
