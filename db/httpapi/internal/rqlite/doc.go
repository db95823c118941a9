// Package rqlite, which is for rsqld's own use, implements the HTTP API of rqlite, so that its clients work with a
// cluster of rsqld without a change.
//
// # Endpoints
//
//	POST /db/execute         statements that write
//	GET, POST /db/query      statements that read
//	POST /db/request         both
//	GET /db/backup           the database as a SQLite file or as SQL text
//	POST /db/load            restores a SQLite file, or executes SQL text
//	GET /status /nodes /leader
//
// docs/rqlite.md describes the parameters, and the differences from rqlite.
//
// # Contract
//
// [New] returns a handler for these paths. It executes all SQL in sessions that [Options.Session] provides, which also
// authenticates the user. The handler writes the rows of a result while it receives them, so a result may be larger than
// memory.
//
// A response with status 503 means that nothing was executed, because some clients then send the request to another node.
// The errors of statements have status 200, as in rqlite. Each request has a new session, so state for later requests, such
// as a pragma or an open transaction, is an error.
//
// The package does not listen, authenticate, limit connections or report readiness. That is the task of the server that mounts the handler.
package rqlite
