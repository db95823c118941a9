// Package memory, which is for rsqld's own use, limits the memory that a node uses for its clients, its peers and its
// database.
//
// # Model
//
// A [Budget] is the memory of one node (--memory). Code that allocates data of unknown size first takes the memory from
// one of the two accounts, and frees it afterwards:
//
//   - Requests is the memory for clients. If the budget is exhausted, [Account.Take] fails and the request fails.
//   - Writer is the memory for applying the log. Every replica must execute every entry, so Take never fails. A part of
//     the budget is reserved for the writer. If the writer takes more, less remains for requests.
//
// Both accounts also contain caches. Their owner frees them before a request fails, see [Budget.SetReclaim].
//
// A large request that finds no room waits for other such requests to free theirs, for up to 10 s. If none of them has
// any memory, it fails within a second, because waiting would not help (transport/buffers.go).
//
// The change feed cannot refuse an event either. Its clients wait for a [Share], which is half of Requests.
//
// The budget does not count the program, its goroutines, its connections and the cache of REGEXP. A fixed part of the
// limit is reserved for them.
//
// # What it does not do
//
// The package neither allocates nor measures memory. An account is as accurate as its users. Temporary files are
// limited by package engine.
package memory
