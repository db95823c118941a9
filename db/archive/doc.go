// Package archive, which is for rsqld's own use except for [Store] and [Directory], stores the history of a cluster in
// an object store and restores any moment of it. A program that embeds a node passes a Store in db.Config.Archive.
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
// Apart from those that shorten a restore, the keeper adds a snapshot after a week with writes, after a healing, after
// a change of the execution version, and if a needed one is missing. An idle leader records at least once a minute that
// nothing was written, so that times without writes can be restored too. A restore of a time in the last minute waits
// for that record.
//
// # Other histories
//
// Older disks and clones have the cluster, the indexes and even the terms of the archived history. So a leader compares
// the last archived command with its log (continuity.go), and begins a new epoch if they differ (epoch.go). It
// announces itself with a numbered object (writer.go), and looks for a successor before each upload. That reveals a
// running clone (tenure.go). Followers look for that object in their store, which reveals another directory or key.
// The two sides of a recovery take the archive only from a silent one, and the original only after a later write.
//
// # Wrong copies
//
// Entries are right even if a diverged node stores them, but its snapshots and result chains are not. Each node reports
// its healings until a leader has stored them in the archive (healing.go). That object makes a snapshot due for every
// leader, and makes the node's snapshots since its last consistency check suspect. A restore judges each database alone
// (suspect.go): it confirms a suspect one with a later snapshot, uses an earlier snapshot, or refuses it.
//
// # Contract
//
//   - Only applied entries are stored. They are committed, so the leaders of one epoch never contradict each other.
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
// A leader whose log begins after the end of the archive cannot compare them. It keeps the epoch and adds a snapshot.
// A store has no transactions, so a clone can add a span to the same epoch during one upload, or for a minute if it was
// copied with its memory. Both leave that epoch then, and only the result chains guard its last moments.
//
// Confirming a suspect snapshot executes the log up to the next trusted one. Such a restore takes about three times as
// long, and twice the temporary space. The snapshots of a damaged node are not suspect if it is removed before a
// majority has contradicted it. The newest state is right again after the next consistency check that finds the nodes
// equal, because the leader then adds a snapshot unless it has taken the last one itself.
//
// If a lost leader has archived the success of a write that the others have overruled, a restore to that entry contains
// the write. A restore to a time between the election and the next snapshot can fail.
//
// The archive remembers a clone that it has stopped, also across restarts. A later return to older disks is taken for
// that clone, and needs rsqld archive snapshot.
//
// # Rejected alternatives
//
// Storing the pages of each commit, as other tools for SQLite do, needs no execution but many times the space of the entries,
// because a changed row changes whole pages. Snapshots alone restore only the moments at which they were taken.
//
// Listing the log before each upload would also find clones, but doubles the costs. Deleting suspect snapshots would
// lose the moments of all databases, although the damage concerns one and is often younger than the snapshot.
package archive
