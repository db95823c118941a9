// Package wal, which is for rsqld's own use, implements the durable log of the consensus core. It stores entries, term
// and vote in one format and needs one write and one sync per batch.
//
// # Model
//
// A log is a sequence of segments. A segment is a file whose name contains its first index and its sequence number. The
// next segment, the spare, is filled with zeros in the background, because syncing a growing file costs twice as much
// as syncing existing blocks. An append creates, extends and renames files only at the start of a segment. The first
// segment of a log is small, so that a new node starts fast, and so is a segment that is needed before the spare is
// ready. All numbers are little-endian.
//
//	segment header, 4096 bytes
//	offset  size  field
//	0       8     "rsqldwal"
//	8       4     format version (2)
//	12      4     length of the file
//	16      16    cluster id
//	32      8     node id
//	40      8     sequence number of the segment
//	48      16    term and index of the entry before the segment's first
//	64      8     running hash before the segment's first record
//	72      8     salt
//	80      32    term, vote, acknowledged term and index at the segment's start
//	112     8     index of the configuration that is active at the segment's start
//	120     8     number of the record before the segment's first
//	128     4     flags: 1 the log begins here, 2 the file was another segment before
//	132     4     length of that configuration, which follows
//	4092    4     CRC-32C of the 4092 bytes before
//
//	record, a multiple of 8 bytes
//	offset  size  field
//	0       4     CRC-32C of salt, offset and everything after this field
//	4       4     length of the record
//	8       2     flags: 1 marker
//	10      2     low half of the CRC-32C of salt, offset and the record's first 88 bytes without this field and the one at 0
//	12      4     number of entries
//	16      8     running hash of everything before
//	24      8     number of the record
//	32      32    term, vote, acknowledged term and index
//	64      8     first index that the record truncates, or 0
//	72      16    term and index of the entry before its first one, after the truncation
//	88            entries: term (8), length (4), kind (1), 3 zeros, data
//
// Each segment has a new salt, so bytes of another segment are never valid. The checksum includes the offset, so a
// record is valid only at its own position. The running hash and the record number reveal missing records. Compact can
// therefore reuse a removed segment as the next spare without clearing it: its old records have another salt and lower
// numbers.
//
// After a snapshot whose last entry the log does not hold, the log begins with a new segment. Its header has the flag
// and the new base, and it already contains the record of the snapshot when it is renamed. The rename makes the record
// durable and invalidates all earlier segments in one atomic step. The next Compact or Open removes them.
//
// # Recovery
//
// Each record is synced before the next one is written. A valid record therefore proves that all bytes before it were
// durable. If invalid bytes precede a valid record, durable data are damaged, and Open returns a CorruptionError with
// the position. If no valid record follows, the last write was incomplete and never acknowledged, and Open removes it.
// Mark writes two empty records on an idle log, so that damage to the newest batch can be detected too: one after the
// batch, which the next record overwrites, and one in the last page of the file, which also shows that a segment is not
// the newest one.
//
// A page that the disk cannot read counts as damage if it may hold a durable record. After the last record it holds
// none if a marker follows that record. Open then overwrites the page. Otherwise the end of the log is unknown, and
// Repair refuses. Files are read before they are reused, because a partial write to an unreadable page fails.
//
// Repair creates a valid log from a damaged one. Each record contains the id of the previous entry and the complete
// hard state, so the records after the damage remain usable. Repair needs no entries that the state machine has applied
// or that were rewritten later. If other entries are missing, it stores the newest id as HardState.Acked, and package
// raft gets the entries from the leader. Repair refuses on the only voter and if the end of the log is unknown. Then
// only AcceptLoss remains. Both write one new segment with which the log begins.
//
// Everything that Open returns is durable. A killed process may leave a record that was not synced, and a failed sync
// may leave a record that is readable but that no later sync writes. Open therefore rewrites the newest record and
// syncs it.
//
// # Contract
//
// Append combines several writes into one atomic record. After an error of a write or sync, the log accepts no more
// writes, because a failed sync may have discarded data that a repeated sync would not write. A full disk is an
// exception: Append returns ErrNoRoom, and the next Append writes its whole record again before it syncs. The log also
// repeats the preparation of the spare, and Append fails only when there is no space for a small segment either.
// Entries may be called concurrently with Append and verifies the checksum of everything that it reads from disk.
//
// # Limits
//
// The package does not get entries from peers, does not decide when to compact, and does not store the commit index.
// Damage to the newest record within about 50 ms, before its marker is written, is treated as an incomplete write. So
// is damage to both markers and the records that only they cover. The package does not lock its directory: the caller
// must ensure that only one process uses it.
package wal
