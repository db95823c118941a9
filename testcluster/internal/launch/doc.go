// Package launch starts programs for tests and benchmarks, and finds ports for them.
//
// A [Process] is any program in the background. A [Node] is a process of rsqld that is used only through its command
// line, so it may be of any release. Of rsqld, the package imports only loopback, so a module that uses it compiles
// none of the product. It builds no program; package release does.
package launch
