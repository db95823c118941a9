// Package trust keeps the certificates and the keys of a node.
//
// A [Keyring] is loaded before the node connects to anyone. A [Keeper] renews the node's certificate, signs those of other
// members, and replaces the cluster's authority. The package decides no rights: a certificate proves only an identity.
//
// A new authority also renews admin.pem and join-token, but only in the data directory in which they were created.
// Copies in other places must be replaced by an administrator.
package trust
