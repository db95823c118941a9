// Package restorefile checks a file that will replace a database. [RestoreOptions.Prepare] converts any SQLite database
// to such a file at the client, and [CheckRestorable] checks an upload at the leader. Both refuse files after which
// replicas could diverge.
//
// The package is local to a node: only the leader checks a file, before it proposes the restore. It does not upload or
// install the file.
package restorefile
