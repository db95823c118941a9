// Package stateless checks the requests of APIs whose sessions end with each request. Such an API must not acknowledge a
// statement whose only purpose is state for later requests. If it has, [Losses] remembers that, and a [Guard] finds the
// statements that depend on the state.
//
// The package does not check temporary objects: the node refuses those that outlive a request.
//
// # Lost pragmas
//
// A node remembers for 10 minutes that a user's pragma has ended with its session, or until the user sets it again.
// Each API of each node knows only the pragmas that it has received. Meanwhile it refuses these statements of the same
// user in the same database:
//
//   - After foreign_keys=off, a DROP TABLE that would execute ON DELETE actions, as before execution version 11.
//   - After foreign_keys=off with no write behind it in its session, also each DELETE, REPLACE, UPDATE or INSERT that
//     can execute an action in a table with references, whichever rows it selects. The rqlite API refuses the request
//     with such a pragma instead.
//   - After legacy_alter_table=on, an ALTER TABLE … RENAME TO, if a view or a trigger names the table, or if a
//     foreign key refers to it. The rqlite API refuses every RENAME TO.
package stateless
