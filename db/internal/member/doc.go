// Package member changes who belongs to the cluster.
//
// A [Manager] admits nodes, promotes, demotes, replaces and removes members, and keeps the number of voters. It refuses a
// change after which no majority would have the log. Every change may be repeated after an interruption. It also moves the
// leadership to the nodes of the setting cluster.leaders. Package cluster is the view of the members that other parts read.
package member
