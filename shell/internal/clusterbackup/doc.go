// Package clusterbackup saves and restores all databases of a running cluster, with their limits, the settings and the
// users.
//
// [Backup] and [Restore] work on one database after the other, and continue after an error that concerns only one.
// Each step may be repeated, so the loss of a node does not end them. [PlanUsers] decides without a cluster which
// users and tokens return. [Cluster.CheckOwner] keeps saved rows from the next owner of their database's name.
//
// The package has no flags, asks no questions and prints nothing: it reports to an [Observer]. Package backupdir has
// the format of the files.
//
// # Owners
//
// A restore must not give saved rows to another tenant, and equal names of databases or users prove nothing. It
// replaces the present database if one of these shows that the owner is the same:
//
//   - It is default, or has the saved id in the cluster of the backup.
//   - One of its database-scoped users has a saved token.
//   - It was restored from the same database before, even from another backup of it. The setting restore.origin.NAME
//     records that, until the database is dropped or the setting is cleared.
//   - It already has the saved content.
//
// Otherwise the restore fails in the cluster of the backup. In another cluster, it fails if the database has a user
// that the saved one lacks, or one with only new tokens. Any other database is replaced, because nothing tells whose it
// is.
//
// # Tokens
//
// --keep-tokens skips an existing user if its rights have changed, or if this cluster may have revoked its saved
// tokens. A cluster keeps no record of a revocation. It is therefore assumed for missing tokens in the cluster that
// made the backup, in one related to it by --keep-tokens, and in one that has rotated its CA. A cluster refuses the
// option for its own backups from before the end of a rotation.
package clusterbackup
