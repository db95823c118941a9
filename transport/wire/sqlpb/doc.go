// Package sqlpb, which is for rsqld's own use, contains the messages of sessions. sql.proto and statement.proto in
// transport/wire define and document them.
package sqlpb
