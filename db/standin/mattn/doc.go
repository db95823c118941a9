// Package sqlite3 takes the place of github.com/mattn/go-sqlite3 in a program, whose files are then databases of an rsqld
// cluster:
//
//	go mod edit -replace github.com/mattn/go-sqlite3=github.com/rsqld/rsqld/db/standin/mattn@VERSION
//
// It has the names and the behaviour of version 1.14.55 without build tags, and needs no cgo. What needs SQLite in the process
// of the program fails with an explanation. docs/move.md of rsqld lists the differences.
package sqlite3
