// Package member changes who belongs to the cluster.
//
// A [Manager] admits nodes, promotes, demotes, replaces and removes members, and keeps the number of voters. It refuses a
// change after which no majority would have the log. Every change may be repeated after an interruption. It also moves the
// leadership to the nodes of the setting cluster.leaders. Package cluster is the view of the members that other parts read.
//
// # One change at a time
//
// A change waits for open transactions, so seconds may pass between its checks and its entry. Changes therefore exclude
// each other from their first check on, and repeat the check of the majority after that wait. The leader abandons a
// change of its own if the members are no longer those from which it has decided. Connections to members that have
// moved need no change, so one that waits does not keep a cluster from regaining its quorum.
//
// # Preferred leaders
//
// A leader transfers its leadership to a better voter that has caught up and is ready. A leader that is not in the list
// does so at once. One in the list waits until the better node has been ready for 30 s, so that a node that crashes
// repeatedly does not attract the leadership. A leader that shuts down, and rsqld transfer without a name, choose the
// best other node.
//
// The transfer to a better voter rolls back no transaction. It waits for the end of long writes and of open
// transactions, and is postponed if that would delay new ones for more than about a second.
//
// If a transfer fails or is postponed, its target is passed over for 30 s. So is a target that loses the leadership
// within a minute, or within 25 s if it is not the first of the list. This pause doubles each time, up to 10 minutes.
// rsqld transfer NAME does not wait for it.
package member
