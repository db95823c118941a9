// Package incident keeps the list of past events that an operator must know of. A health check sees only the present,
// and a cluster that has adapted to a lost disk or archive looks healthy again.
//
// Each member stores the whole [List] in its data directory, and a [Sender] sends it to the others whenever it
// changes. Lists are merged: an incident that any has exists, and so does its acknowledgement. The list is not in the
// replicated state, because incidents happen while there is no majority, and it must not return to an earlier state
// with a restore.
//
// An event has the same ID on every node that records it, so recording may be repeated. The package detects nothing
// itself.
package incident
