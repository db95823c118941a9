// Package sqlite3 takes the place of github.com/mattn/go-sqlite3 in a program, whose files are then databases of an rsqld
// cluster.
//
// It has the names of version 1.14.58, follows the version and the build tags of the program, and needs no cgo. What
// needs SQLite in the process of the program fails with an explanation. docs/move.md of rsqld has the steps, and lists
// the differences.
//
// # Versions
//
// The package follows these changes of mattn/go-sqlite3:
//
//   - From 1.14.53, Query executes all statements of its SQL string instead of only the last, and does not wait for
//     Next.
//   - From 1.14.54, a column of the type TIMESTAMP WITH TIME ZONE is read as a time, and errors match their codes in
//     errors.Is and errors.As.
//   - From 1.14.56, a negative number in a BOOLEAN column is true, and times keep their instant: in milliseconds after
//     the year 2262, and in a zone whose offset has seconds.
//   - From 1.14.58, a layout in SQLiteTimestampFormats may require a final Z.
package sqlite3
