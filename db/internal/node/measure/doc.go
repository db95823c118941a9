// Package measure counts the work of a node, and notes when the node handles log entries.
//
// It wraps the log, the transport and the state machine of the replica. All counters are atomic, so that no request waits for a
// lock. Package report presents them.
package measure
