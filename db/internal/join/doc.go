// Package join is the side of a new node in a join, and founds a cluster.
//
// A [Joiner] runs once, before the node opens its database. It leaves a data directory with a certificate, a log and node.json.
// A join that was interrupted continues with the same key. Package member is the side of the cluster.
package join
