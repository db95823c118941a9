// Package heal replaces the database of one node with a snapshot of another.
//
// A [Healer] notices that the database cannot follow the log or has diverged from the majority. It requests, receives
// and sends snapshots. A [Quarantine] prevents the use of a wrong database in the meantime. Neither changes the term,
// the vote or the log.
//
// A [Repairer] does the same for each named database alone, from the log or with a copy of another node's file.
//
// [Decide] counts the votes on each database, from result chains or from a consistency check. A [Keeper] keeps each
// file that a healing replaces, and the [History] records it. "Copies that differ" in db/internal/engine/DESIGN.md has
// the argument.
//
// A [Judge] asks the voters about an error that one node or all nodes may have, to decide whether this node is damaged
// or the entry fails. [Machine] and [Log] connect it with the replica.
//
// # Damaged databases
//
// The file of a named database counts as damaged if it is missing, is not writable, belongs to another database, lacks
// entries that the node has applied, or has a corrupt page. So does a file that a majority contradicts.
//
// A file that is intact but old is repaired from the log, unless the log lacks the entries or a setting has changed
// since. Otherwise the node copies this one database from a voter. It tries again at least once a minute. A request
// waits for the first attempt for up to 3 s. A read that finds a damaged page fails and starts a repair, and the node
// serves the other pages until the copy arrives.
//
// While a named database waits for the verdict on an entry, the settings cannot be changed, the archive takes no
// snapshot, and the log keeps all new entries. When these fill half of --log-max-bytes, the node refuses all writes
// until the wait ends.
package heal
