// Package descriptors divides the file descriptors of the process (RLIMIT_NOFILE) between the files of a node and the
// connections of its clients, so that clients cannot take those that the log and the databases need.
//
// Sessions, HTTP clients, and HTTP requests that are forwarded to other nodes share the sockets. A sixteenth is
// reserved for each of them, and up to 16 sockets for the sessions of administrators. Sessions that share a connection
// count once.
//
// It counts the sockets of all nodes in the process. For files it only computes limits, which their owners enforce, and
// it does not know of those of other nodes or of a program that embeds the node.
package descriptors
