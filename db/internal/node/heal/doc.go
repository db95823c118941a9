// Package heal replaces the database of one node with a snapshot of another.
//
// A [Healer] notices that the database cannot follow the log or has diverged from the majority. It requests, receives and sends
// snapshots. A [Quarantine] prevents the use of a wrong database in the meantime. Neither changes the term, the vote or
// the log.
//
// A [Repairer] does the same for each named database alone, from the log or with a copy of another node's file.
//
// [Decide] counts the votes on each database, from result chains or from a consistency check. A [Keeper] keeps each
// file that a healing replaces, and the [History] records it. "Copies that differ" in db/internal/engine/DESIGN.md has the
// argument.
//
// A [Judge] asks the voters about an error that one node or all nodes may have, to decide whether this node is damaged
// or the entry fails. [Machine] and [Log] connect it with the replica.
package heal
