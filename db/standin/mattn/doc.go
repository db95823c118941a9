// Package sqlite3 takes the place of github.com/mattn/go-sqlite3 in a program, whose files are then databases of an rsqld
// cluster.
//
// It has the names of version 1.14.55, follows the version and the build tags of the program, and needs no cgo. What
// needs SQLite in the process of the program fails with an explanation. docs/move.md of rsqld has the steps, and lists
// the differences.
package sqlite3
