// Package peerpb, which is for rsqld's own use, contains the generated code for the messages between members.
// transport/wire/peer.proto defines and documents them.
package peerpb
