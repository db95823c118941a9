// Package descriptors divides the file descriptors of the process (RLIMIT_NOFILE) between the files of a node and the
// connections of its clients, so that clients cannot take those that the log and the databases need.
//
// It only computes limits, which their owners enforce. It does not know of other nodes in the process, or of the files
// of a program that embeds the node.
package descriptors
