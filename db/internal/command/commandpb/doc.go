// Package commandpb, which is for rsqld's own use, contains the generated code for the commands in the log.
// db/internal/command/command.proto defines and documents them.
package commandpb
