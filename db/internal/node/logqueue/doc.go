// Package logqueue keeps a program independent of the reader of its output.
//
// A [Writer] passes lines on in their order. While the reader is stalled, it keeps a bounded amount of them. It drops
// and counts the others, and those that cannot be written. It does not format lines, and does not handle SIGPIPE.
package logqueue
