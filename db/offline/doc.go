// Package offline, which is for rsqld's own use, inspects and recovers the data directories of nodes that are not
// running, and restores archives. The commands rsqld inspect, recover, migrate and archive use it.
//
//   - [Inspect] reads the log of a node and reports damage, and [InspectDatabases] its databases. [AcceptLoss] repairs a
//     damaged log without the missing entries.
//   - [Survey] reads the state of a node from its data directory. [Choose] compares several directories and returns the one
//     with the most advanced log. [Recover] makes its node the only member of the cluster, in a new epoch.
//   - [Migrate] converts the most advanced directory of a cluster of the first release, with the same result.
//   - [ContinueAbove] plans for a restored cluster what [Recover] plans too: a jump above its former indexes.
//   - [FinishRecovery] completes a recovery that was interrupted. Each start of a node calls it.
//   - [RestoreArchive] computes the databases at a moment of an archive, without a node.
//
// After a crash, the databases of a node can be at different entries (Copy.Applied to Copy.Newest). No function discards an
// entry that one of the survivor's databases contains, or continues with a log that cannot bring them to one moment.
//
// All functions lock the data directory. The error wraps [datadir.ErrInUse] if the node is running. Inspect, Survey and
// Choose do not change the state of the node.
//
// # Damaged directories
//
// A recovery always continues the most advanced log. If a database beside that log is corrupt, missing or quarantined,
// or if another directory has executed more of the log, it takes all databases from another directory. If every
// directory has a corrupt named database, it takes single databases, and names those without an intact copy. It repairs
// a damaged log only if the databases contain the damaged entries. If no copy fits the log, or a directory with more
// entries is unusable, it fails and describes what each choice would lose. The user chooses by naming fewer
// directories.
//
// Inspect and Survey also work on a read-only disk. They then need space for a copy of db/ in $TMPDIR. After a crash,
// they do not recognize the file of another database that was written in the last 10 s. Only a start does.
package offline
