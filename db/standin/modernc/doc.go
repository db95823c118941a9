// Package sqlite takes the place of modernc.org/sqlite in a program, whose files are then databases of an rsqld
// cluster.
//
// It has the names of version 1.64.0, without virtual tables, file systems and page caches. What needs SQLite in the
// process of the program fails with an explanation. docs/move.md of rsqld has the steps, and lists the differences.
//
// # Versions
//
// The package follows these changes of modernc.org/sqlite:
//
//   - 1.39 has _time_integer_format and _inttotime. From 1.43, microseconds and nanoseconds are read back as times.
//   - From 1.41, Prepare checks the statement.
//   - 1.46 has _texttotime, which from 1.54 also applies to expressions.
//   - 1.48 has _timezone, 1.53 has _dqs, and 1.55 has _foreign_keys, _query_only and _busy_timeout.
//   - From 1.63, an empty blob is read as an empty slice instead of nil.
package sqlite
