// Package session serves the SQL sessions of a node: it reads frames, executes requests and sends their results.
//
// A [Server] has one [Session] for each stream. A session belongs to one database and runs one request at a time. It executes a read
// on this node, gives a write to package store if this node leads, and otherwise relays it to the leader. A transaction is local,
// relayed or read-only. The package passes control verbs to a function of its [Config] and does not execute them.
package session
