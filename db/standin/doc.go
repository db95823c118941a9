// Package standin, which is for rsqld's own use, is the common part of the modules that take the place of
// github.com/mattn/go-sqlite3, modernc.org/sqlite and github.com/glebarez/go-sqlite in a program, see docs/move.md.
// Each file that the program opens is a database of a cluster.
//
// [ParseName] reads a data source name of those drivers, and [Open] connects to the database of its file. A [Conn] executes
// the statements of a text one by one, as SQLite does. What differs between the drivers is a [Dialect] and [Traits].
//
// The package creates no database, and runs no function of the program on a node. It is exported only because those
// modules have other import paths. Programs must not import it.
package standin
