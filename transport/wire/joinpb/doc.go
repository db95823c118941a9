// Package joinpb, which is for rsqld's own use, contains the generated code for the messages of a join.
// transport/wire/join.proto defines and documents them.
package joinpb
