// Package files contains the layout of the databases on the disk of a node, and the order of syncs and renames that
// makes a change of it atomic. A [Generation] is one file of a database, [Named] locates the named databases, and a
// [SetPosition] says which entries they have. The package also reads and writes snapshots of several databases, checks
// files, and counts free space.
//
// The package is local to a node, but its files and images are stored formats. It keeps no connection open for itself,
// and does not decide when a generation is replaced.
package files
