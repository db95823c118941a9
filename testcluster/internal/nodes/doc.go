// Package nodes is for rsqld's own tests. It tests what a client sees of whole nodes, with one file for each subject.
//
// A test opens single nodes on loopback sockets (node_test.go), or a cluster of package whole in virtual time
// (cluster_test.go). It talks to them with the driver (conn_test.go) or with single frames (raw_test.go).
//
// A decision of one part of a node is tested in the package of that part, and clusters under random faults in package
// whole.
package nodes
