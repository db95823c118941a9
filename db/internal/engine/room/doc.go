// Package room decides whether a write fits on the disk of this node.
//
// A write needs its changed pages in the write-ahead log, and its new pages again in the database file. It fits if the
// disk has this space besides the reserve, and besides what all files must still grow for earlier writes
// (files.Disk.Free). A write that only deletes may use the reserve.
//
// Rehearsals and transactions are checked while they run. Package disk compares the same need with the space of all
// voters before an entry is proposed. An entry in the log may use the reserve, and waits for space instead of failing.
package room
