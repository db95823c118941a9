// Package archivepb, which is for rsqld's own use, contains the generated code for the objects of an archive.
// db/archive/archive.proto defines and documents them.
package archivepb
