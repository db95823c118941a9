// Package migrate converts a data directory of the first release, commit 72cd593, to the formats of this program. No other
// package knows the commands or the internal tables of that release.
//
// # Model
//
// The commands of the first release have the same version number as today's, but another encoding of arguments, and other
// rules decide their results. Therefore no old entry may reach the engine. A migration executes the entries that the database
// lacks by the old rules, on a copy of the database. It then gives the copy today's internal tables and an empty log that
// begins after the last entry.
//
// The node of a single directory cannot know which of its entries a cluster has committed. A member of a cluster is therefore
// converted as by a recovery: it keeps all its entries, and becomes the only member in a new epoch.
//
// # Crashes
//
// All new files are written to the subdirectory migration.incomplete/. When they are durable, node.json is replaced by a marker, which
// every rsqld refuses as a format that is too new. Then the files change places, and the new node.json replaces the marker.
//
//   - Before the marker, the old files are unchanged and the old program can use them. The next migration starts over.
//   - After the marker, no program uses the directory until [Start] or [Survey] has moved the remaining files.
//
// # What it does not do
//
// It does not choose among the nodes of a cluster: package offline does. It does not keep the results of sessions, because the
// clients that could ask for them cannot connect. It does not guess: if the result of an entry is uncertain, it stops.
package migrate
