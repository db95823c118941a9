// Package durable writes small files so that a crash leaves either their old or their new content.
//
// It syncs no directory, because a caller often changes several names before one sync. A new name is durable after
// [wal.Files.SyncDir]. The package also copies files, which the caller syncs when it has finished changing them.
//
// A sync of live data is never repeated. A [Fuse] ends all changes when one fails, and [DropCache] lets the next
// process see what the disk has kept.
package durable
