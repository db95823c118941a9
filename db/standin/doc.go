// Package standin is the common part of the modules that take the place of github.com/mattn/go-sqlite3 and
// modernc.org/sqlite in a program, see docs/move.md. Each file that the program opens is a database of a cluster.
//
// [ParseName] reads a data source name of those drivers, and [Open] connects to the database of its file. A [Conn] executes
// the statements of a text one by one, as SQLite does. What differs between the drivers is a [Dialect].
//
// The package creates no database, and runs no function of the program on a node. It is exported only because the two
// modules have other import paths. Programs must not import it.
package standin
