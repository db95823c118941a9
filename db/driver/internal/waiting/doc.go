// Package waiting decides when a request of the driver stops waiting for its node.
//
// A client cannot tell a failed node from one that is busy or distant, so its own time limits must be long. The
// cluster can: it replaces a silent leader within 300 ms, and a leader can test any member. A request that has waited
// for [Patience] therefore causes a question to another member: does the leader hear this node? If it does not, the
// requests at that node leave it, except those that would lose something (see [Stake]). Any other answer, or none,
// changes nothing.
//
// A [List] contains the waiting requests of a Connector. It says which question is due, and applies the answer. The
// package does no I/O, reads no clock and takes no lock.
package waiting
