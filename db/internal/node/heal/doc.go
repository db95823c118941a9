// Package heal replaces a wrong copy of a database on one node with the copy of another node.
//
// Suppose that a bad disk changes a row of the database default on node 3, and that an UPDATE then reads this row:
//
//  1. The UPDATE has another effect there, so the node's result chain differs. Its [Healer] notices that when it
//     compares its [ChainSum] with the sums of the voters. A consistency check would find the row without any UPDATE.
//  2. The Healer collects a [Ballot] from each voter, with a [Vote] for each database. [Decide] counts the votes, and
//     its [Decision] is that a majority contradicts node 3.
//  3. The [History] records an [Incident], and the [Quarantine] keeps clients from the database, also after a restart.
//  4. The Healer requests a snapshot from another node. The term, the vote and the log stay as they are.
//  5. The [Keeper] keeps the old file for the operator, and records where the new one comes from. The quarantine ends.
//
// For a named database, the [Repairer] takes the place of step 4, and replaces only that file. A database that cannot
// follow the log needs no votes. "Copies that differ" in db/internal/engine/DESIGN.md has the argument.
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
