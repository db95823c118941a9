// Package backupdir writes and reads the directory of a backup of all databases:
//
//	manifest.json      the last complete backup: its directory, its files with their hashes, and a restore.Inventory
//	databases-N/       its files: NAME.sqlite for each database, and restore.key
//	incomplete/        a later backup that is running or has not succeeded
//	rsqld.lock         locked while a backup runs
//
// A backup is complete when manifest.json is replaced, which is atomic. Only then are the files of the earlier one
// deleted. Those of another cluster remain, with their manifest. Only the owner can read any file.
//
// Another cluster may overwrite the directory only if it was restored from it with --keep-tokens, and has all its
// databases. So the scheduled backup of a new, empty cluster does not replace that of the lost one.
//
// The package does not talk to a cluster.
package backupdir
