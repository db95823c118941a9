// Package arithmetic lets a command compute with the mathematical functions of a cluster.
//
// The last bit of ln(x) depends on the platform. A file that a command prepares for a cluster on another platform must
// have the cluster's results in its indexes and generated columns. To ask for each one would take a round trip, so the
// work continues with the local result, the cluster checks many at once, and the work is repeated if one has differed.
// Only those that differ are kept in memory.
package arithmetic
