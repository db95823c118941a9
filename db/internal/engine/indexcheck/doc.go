// Package indexcheck compares indexes with their tables in linear time.
//
// PRAGMA integrity_check does what quick_check does, and also looks up each row in each index of its table. If an index
// exceeds the page cache, each of these lookups reads pages. This package reads each table and each index once, in
// their stored order. All lookups succeed if
//
//   - the entries of the index are well-formed records in strictly ascending order,
//   - no two neighbours in a unique index have the same key, and
//   - the index has the entries that the rows give. Sums of hashes with a random seed are compared for this, so a
//     difference is missed with a probability of 2^-64.
//
// The rows of a table without rowid must also be in the order of its primary key.
//
// [DropStaleSamples] compares the samples of ANALYZE with the rows, so that a backup has no deleted value there.
//
// # What it does not do
//
// It never decides that a file is damaged. [Unproven] returns the tables for which it cannot show the above, and the
// caller lets SQLite check them. It does not repeat the checks of quick_check. Its memory does not depend on the number
// of rows, and it writes no file.
//
// A table is left to SQLite if one of its indexes differs, calls a date or time function, or has an entry above 1 MiB.
// That check is several times slower for large indexes. It also overlooks surplus entries in a partial index, which
// [Doubt].Differs reports.
package indexcheck
