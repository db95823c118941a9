// Package launch starts programs for tests and benchmarks, and finds ports for them.
//
// A [Process] is any program in the background. A [Node] is a process of rsqld that is used only through its command
// line, so it may be of any release. The package imports only the standard library: a module that uses it compiles
// nothing else of rsqld. It builds no program; package release does.
package launch
