// Package offline inspects and recovers the data directories of nodes that are not running. It is internal to rsqld;
// the commands rsqld inspect, rsqld recover and rsqld migrate use it.
//
//   - [Inspect] reads the log of a node and reports damage. [AcceptLoss] repairs a damaged log without the missing
//     entries.
//   - [Survey] reads the state of a node from its data directory. [Choose] compares several directories and returns the one
//     with the most advanced log. [Recover] makes its node the only member of the cluster, in a new epoch.
//   - [Migrate] converts the most advanced directory of a cluster of the first release, with the same result.
//   - [FinishRecovery] completes a recovery that was interrupted. Each start of a node calls it.
//
// All functions lock the directory. The error wraps [datadir.ErrInUse] if the node is running. Inspect, Survey and
// Choose do not change the state of the node.
package offline
