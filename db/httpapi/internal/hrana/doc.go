// Package hrana, which is for rsqld's own use, serves the protocol of libSQL clients, which its authors call Hrana over
// HTTP. It executes SQL only through sessions of [github.com/rsqld/rsqld/db/driver]. docs/libsql.md describes the
// protocol for users.
//
// # Model
//
// A request contains either a pipeline, which is a list of requests with one response, or a batch whose results are
// sent as a cursor, one line for each row. A batch consists of steps. The condition of a step refers to the outcome of
// earlier ones.
//
// A [driver.Conn] executes each request. If following requests need its state, because a transaction is open or a text
// is stored, it becomes a stream: the response contains a stream token, and the next request with this token uses the
// same Conn. The node that has the stream is named in the token. All other nodes forward the request to it. If the
// client has not closed a stream without such a state, the token itself contains the values of the session, and any
// node can continue. A cursor delays its first line, which contains the token, until it knows the state that it leaves.
//
// The web console uses the same streams through a path of its own, which interactive.go describes.
//
// # Contract
//
// A batch with BEGIN, statements that depend on each other, and COMMIT is one atomic request, and thereby at most one
// log entry. Its results are the same as if the steps were executed singly.
//
// A stream token is valid for one request of the user who opened the stream, in its database. A stream without a request for
// Options.StreamIdle ends, unless it has a transaction (expiry.go). Any node continues a stream whose transaction is
// lost, and fails its statements until the client ends the transaction. A statement also fails if its request closes
// the stream in the middle of a transaction.
//
// If a response reports an open transaction, by is_autocommit or get_autocommit, the next request begins in it: no
// write of that request commits alone.
//
// An error means that its request or step has changed nothing, unless its code is OUTCOME_UNKNOWN or RESPONSE_TOO_LARGE.
//
// Reads are linearizable, unless the request names a level or a log index in a header.
//
// A write with an Idempotency-Key is executed once, whichever nodes receive the request, for [driver.SessionLifetime].
// A repeated COMMIT of a stream needs no key: its token identifies the commit, and every node finds its result.
// proxy.go describes how a proxy differs.
//
// # Retries and abandoned requests
//
// The retry of a COMMIT gets OUTCOME_UNKNOWN if its request contains further statements, or commits by RELEASE. After a
// successful retry, the stream continues with its pragmas.
//
// The table in state.go says how a client leaves a transaction that has ended without it. The stream of a lost one keeps
// the pragmas, but neither stored SQL nor values such as last_insert_rowid().
//
// If a client abandons a cursor that still has a write to execute, the stream ends. If only reads remain, the
// transaction continues. The next request waits for the running statement, and gets STREAM_BUSY after 5 s.
//
// # Limits
//
// The package does not authenticate users, and supports neither WebSockets nor the Protobuf encoding.
package hrana
