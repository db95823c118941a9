// Package balance decides which node a session of the driver uses.
//
// A [Table] contains the members of a cluster, the addresses that lead to them, and the sessions at each. The driver tells it
// what nodes report and how its attempts end. The Table answers where a new session goes ([Table.Plan]), whether an idle one
// moves ([Table.Destination]), where a refused request is repeated ([Table.Elsewhere]), and which addresses must be probed
// ([Table.Due]).
//
// An address that a member advertises may be unreachable for a client, for example behind NAT. Sessions are therefore spread
// only over addresses at which the member has answered. An address that has failed is avoided until a probe succeeds. It is
// never forbidden: a session that finds no other node tries it too.
//
// The package does no I/O, reads no clock and takes no lock.
package balance
