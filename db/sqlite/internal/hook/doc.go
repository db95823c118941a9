// Package hook lets package sqlite replace the two functions that SQLite has only once for the whole process: its allocator and
// its local time.
//
// An application may use modernc.org/sqlite for its own databases, with the same library. SQLite accepts another allocator
// only before its first use, which may be in the init function of any package. This package therefore installs forwarding
// functions before that: Go initializes the packages whose imports are ready in the order of their paths, its path precedes
// modernc.org/sqlite, and it imports nothing that modernc.org/sqlite does not import.
//
// The functions forward to SQLite's own until [Hooks.Set] is called. The package does not initialize SQLite, so the application
// can still configure it.
package hook
