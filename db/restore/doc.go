// Package restore, which is for rsqld's own use, sends a file to a cluster, which then replaces its whole database by
// it. The file must have been prepared by [Options.Prepare].
//
// [CheckActions] tells whether the ON DELETE actions of another program's file may enter a database.
//
// An Inventory contains the rest of what a restore of all databases needs: limits, settings and users.
//
// The file is uploaded in pieces. An upload that was interrupted continues where it ended, but one that the cluster
// has discarded does not begin again. The content of the cluster does not change before the whole file has arrived and
// was checked.
package restore
