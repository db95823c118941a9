// Package archive stores the history of a cluster in an object store and restores any moment of it.
//
// # Model
//
// An archive contains snapshots of all databases and all entries of the log after them. Entries always produce the same rows,
// so a snapshot and the following entries restore every later moment (Restorer). A restore always executes the entries of all
// databases. History.Events tells when databases were created and dropped.
//
//	leader ── applied entries, every 2 s ──> log/…            snapshot/… <── at most every hour, changed blocks of 4 KiB ── leader
//	                                             └──────── Restorer: assemble, execute again ────────┘
//
// The leader uploads (Uploader): its shipper stores the entries, and its keeper adds snapshots, merges and deletes. A new leader
// reads from the object store where the former one stopped. There is no other state: the names of the objects contain
// everything that is needed to plan a restore (History). moments.go defines which moments can be restored.
//
// # Contract
//
//   - Only applied entries are stored. They are committed, so objects of several leaders never contradict each other.
//   - Objects are compressed and checksummed, and never change. A restore also compares the results of
//     the entries with those that the cluster computed.
//   - An error of the object store affects no request. The log keeps the entries that are not archived up to its limit. Beyond
//     it, the archive has a gap: it continues with a new snapshot, and Status.Gaps counts it.
//   - Old moments expire after Config.Keep, in all epochs. A younger one that cannot be restored is a Gap.
//   - A restore returns the state that was asked for, or fails.
//   - An object is deleted only after the objects that replace it were read back.
//
// # Limits
//
// The newest entries are missing in the archive until the next upload, which takes a few seconds. A restore executes the
// entries since the last snapshot, for up to five minutes and an hour of writes, and longer for moments more than two days ago,
// of which only daily snapshots remain. It requires a program with the same execution of SQL as the one that has written the
// objects; otherwise the error names the release.
//
// # Rejected alternatives
//
// Storing the pages of each commit, as other tools for SQLite do, needs no execution but many times the space of the entries,
// because a changed row changes whole pages. Snapshots alone restore only the moments at which they were taken.
//
// The package is internal to rsqld.
package archive
