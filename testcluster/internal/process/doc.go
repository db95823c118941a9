// Package process tests rsqld as users run it: real processes with data directories and loopback addresses, which are stopped,
// paused and killed.
//
// A [Process] is one node, and [Trio] starts a cluster of three. [RunTests] builds the program once for the tests of a package.
// The tags soak, crash, upgrade, clients and monitoring add the tests that take many minutes or need other programs.
//
// The package measures no speed: package figures does, with the same processes.
package process
