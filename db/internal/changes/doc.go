// Package changes, which is for rsqld's own use, keeps the changes that a node has recorded while it applied log
// entries.
//
// A [Log] consists of files in one directory, which have at most Config.MaxBytes between two batches:
//
//	<index>.changes   the changes from this log index on, up to the first index of the next file
//	format            the number of the format of these files, in decimal: 2, or 1, also if this file is missing
//
// A file contains frames. A batch of entries has one frame, or several if it has many changes:
//
//	bytes  content
//	4      length of the rest after the checksum, little-endian
//	4      CRC-32C of the rest
//	1-10   uvarint: the last index of the batch, or 0 if another frame of the same batch follows
//	…      events, each a packed row of Fields values (package transport/wire)
//
// In format 2, the events of a batch may have the index 0, which stands for the last index of the batch.
//
// # Contract
//
// The changes in the log are always those of one range of indexes, which ends with the last applied entry. The
// frames of a batch are written before the database commits it, and become readable with [Log.Publish] after the commit.
// Publish also compares the log with the database: it removes changes that were recorded but not committed, and begins
// again after entries that were not recorded here, because they arrived in a snapshot or the files were lost. [Reader.Next]
// then returns a [GoneError].
//
// Each database has its own Log. The indexes of its entries need not be consecutive, because those of other databases lie
// between them. Such indexes belong to the range, and have no changes. A Log keeps one descriptor, and none after [Log.Rest].
// It opens its files by their paths, so its directory must not move.
//
// A reader of [Log.ReadInParts] verifies a large frame without keeping it, and reads its events when they are needed. Its
// memory does not depend on their size.
//
// Only Publish removes old files, and [Log.ReleaseOldest] on a full disk. While the disk has space, events that are
// undone therefore have no effect on the range, however large they are.
//
// The files of changes are not synced. After a power failure, a node may therefore begin again too. A start
// checks only the newest file. A reader checks that each earlier one ends where the next one begins. If it finds a gap
// or damage, it returns a [GoneError], and the range begins with the next file.
//
// An error of the disk never prevents that entries are applied. It ends the range in the same way, unless the
// affected events are undone.
package changes
