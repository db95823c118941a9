// Package sqlite takes the place of github.com/glebarez/go-sqlite in a program, whose files are then databases of an
// rsqld cluster. This includes programs that use it through github.com/glebarez/sqlite and GORM.
//
// It has the names and the behaviour of version 1.23.0. What needs SQLite in the process of the program fails with an
// explanation. docs/move.md of rsqld has the steps, and lists the differences.
package sqlite
