// Package sqlite takes the place of modernc.org/sqlite in a program, whose files are then databases of an rsqld cluster:
//
//	go mod edit -replace modernc.org/sqlite=github.com/rsqld/rsqld/db/standin/modernc@VERSION
//
// It has the names and the behaviour of version 1.61.1, without virtual tables, file systems and page caches. What needs SQLite
// in the process of the program fails with an explanation. docs/move.md of rsqld lists the differences.
package sqlite
