// Package offline, which is for rsqld's own use, inspects and recovers the data directories of nodes that are not
// running. The commands rsqld inspect, rsqld recover and rsqld migrate use it.
//
//   - [Inspect] reads the log of a node and reports damage, and [InspectDatabases] its databases. [AcceptLoss] repairs a
//     damaged log without the missing entries.
//   - [Survey] reads the state of a node from its data directory. [Choose] compares several directories and returns the one
//     with the most advanced log. [Recover] makes its node the only member of the cluster, in a new epoch.
//   - [Migrate] converts the most advanced directory of a cluster of the first release, with the same result.
//   - [FinishRecovery] completes a recovery that was interrupted. Each start of a node calls it.
//
// After a crash, the databases of a node can be at different entries (Copy.Applied to Copy.Newest). No function discards an
// entry that one of the survivor's databases contains, or continues with a log that cannot bring them to one moment.
//
// All functions lock the directory. The error wraps [datadir.ErrInUse] if the node is running. Inspect, Survey and
// Choose do not change the state of the node.
package offline
