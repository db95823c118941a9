// Package userfile opens the files and pipes that users give to a command.
//
// The content decides, never the name: gzip is decompressed, and a file of a kind that the command cannot use is refused with
// its kind and what to do. [Open] treats the name - as standard input. [NewReader] reads any content, and [NewText] text.
//
// A Reader reads nothing before its first use, and then waits for no more bytes than it needs to tell the kind. A program can
// therefore write a line to a pipe and wait for the answer. The end of compressed content is returned only after its checksum
// was verified.
//
// The package does not interpret the content, and it does not convert encodings.
package userfile
