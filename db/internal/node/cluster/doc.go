// Package cluster is the view that one node has of its cluster.
//
// A [Cluster] knows the members and the leader, repeats a request during an election, and sends verbs to other members. [Peers]
// finds their addresses. A [Clock] stamps entries. [Progress] knows how old the node's data are. The package proposes no entry
// and changes no member.
package cluster
