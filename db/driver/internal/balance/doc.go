// Package balance decides which node a session of the driver uses.
//
// A [Table] contains the members of a cluster, the addresses that lead to them, and the sessions at each. The driver tells it
// what nodes report and how its attempts end. The Table answers where a new session goes ([Table.Plan]), whether an idle one
// moves ([Table.Destination], [Table.Return]), where a refused request is repeated ([Table.Elsewhere]), and which
// addresses must be probed ([Table.Due]).
//
// An address that a member advertises may be unreachable for a client, for example behind NAT. Sessions are therefore spread
// only over addresses at which the member has answered. An address that has failed is avoided until a probe succeeds. It is
// never forbidden: a session that finds no other node tries it too.
//
// The package does no I/O, reads no clock and takes no lock.
//
// # Balance
//
// A new session goes to the member with the fewest sessions. Before an idle session is used again, it moves if its node
// has two sessions more than another one and at least as many recent reads. It also moves if its node has clearly more
// recent reads than another one that is less busy. Only one session moves for balance in each [MoveInterval].
//
// An address that has failed is probed after 1 s, and then at intervals that double up to 30 s. The limit is 4 s for a
// node that answers and is not ready.
package balance
