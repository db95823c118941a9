// Package system contains the internal tables of a database, whose names begin with _rsqld: the position in the log,
// the members, users, tokens and settings, the catalog of databases, and the results that let each write be executed
// once.
//
// A [State] is their content. It does not change after it was published, so all goroutines may read it. [Tables]
// changes them in the open transaction of a connection.
//
// The package is replicated: a change that alters a row or a result needs a new execution version or format. It begins
// and commits no transaction of a batch, and reads no clock, file or random number.
package system
