// Package sqlite takes the place of modernc.org/sqlite in a program, whose files are then databases of an rsqld
// cluster.
//
// It has the names of version 1.64.0, without virtual tables, file systems and page caches. What needs SQLite in the
// process of the program fails with an explanation. docs/move.md of rsqld has the steps, and lists the differences.
package sqlite
