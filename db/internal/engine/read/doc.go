// Package read runs statements that change nothing, on read-only connections. A [Pool] belongs to one database, which
// it knows as a [Source]. It runs reads, keeps the snapshots of read-only transactions ([Pin]), and classifies
// statements. The [Limits] belong to the node.
//
// The package is local to a node: no result of an entry depends on it. It does not decide whether a node is current
// enough for a read.
package read
