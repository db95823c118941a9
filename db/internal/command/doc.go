// Package command, which is for rsqld's own use, defines the content of log entries of kind "command", and encodes and
// decodes it.
//
// # Model
//
// A Command contains values that the leader sets (time, seed, session, write number) and one body: a Script of SQL, or
// a command of the cluster such as Bootstrap or SetMember. The message types are in commandpb, generated from
// command.proto, which documents the format.
//
// # Contract
//
// Encode refuses everything that Decode refuses, because an entry that cannot be decoded would stop every replica at
// its index. Both check only the structure: version, body, lengths. The engine checks the SQL, with the same result on
// every replica.
//
// Decode accepts the versions 1 to Version. A newer version, written by a newer program during an upgrade, is a
// *VersionError: the node must stop before that entry, because a partial execution would diverge. Unknown fields of a
// known version are ignored.
//
// # Limits
//
// The package does not execute, classify or order commands. The engine does.
package command
