// Package restorefile checks a file that will replace a database. [RestoreOptions.Prepare] converts any SQLite database
// to such a file at the client, and [CheckRestorable] checks an upload at the leader. Both refuse files after which
// replicas could diverge.
//
// The package is local to a node: only the leader checks a file, before it proposes the restore. It does not upload or
// install the file.
//
// # Warnings
//
// A file is restored with a warning if rsqld changes its content:
//
//   - Indexes whose expressions had other results in the SQLite that wrote the file, such as one on round(price, 2),
//     are rebuilt. If a unique one then has equal keys, the file is refused.
//   - Text in UTF-16 is converted to UTF-8.
//   - fts5vocab tables and the tables of libSQL's vector indexes are left out.
//
// It also gets a warning for what may behave differently in a cluster, or may surprise its owner:
//
//   - rows that violate a constraint, and rows above sql.max_value_bytes, which cannot be read until that is raised
//   - ON DELETE actions, which new sessions execute by default, and foreign keys to names that begin with _rsqld
//   - views and triggers that a cluster cannot execute, and blobs that LIKE or GLOB in a definition may be meant to match
//   - names that are not UTF-8, which no statement can contain
//   - an external content f_content of an FTS5 table f, which is read-only
package restorefile
