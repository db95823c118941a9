// Package clusterbackup saves and restores all databases of a running cluster, with their limits, the settings and the
// users.
//
// [Backup] and [Restore] work on one database after the other, and continue after an error that concerns only one.
// Each step may be repeated, so the loss of a node does not end them. [PlanUsers] decides without a cluster which
// users and tokens return. [Cluster.CheckOwner] keeps saved rows from the next owner of their database's name.
//
// The package has no flags, asks no questions and prints nothing: it reports to an [Observer]. Package backupdir has
// the format of the files.
package clusterbackup
