// Package heal replaces the database of one node with a snapshot of another.
//
// A [Healer] notices that the database cannot follow the log or has diverged from the majority. It requests, receives and sends
// snapshots. A [Quarantine] prevents the use of a wrong database in the meantime. The package never changes the term, the vote or
// the log.
package heal
