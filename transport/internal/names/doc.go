// Package names connects to addresses (host:port) whose host may be a name.
//
// A lookup has its own time: it outlasts the attempt that began it, and a limit of [WithTimeout] does not count it. [Dial] tries
// all addresses of a name. A [Book] keeps the last answer for each name and the addresses that worked, and Dial uses them while
// DNS is slow or fails. An answer of DNS has precedence, but may be wrong: if none of its addresses connects, those that worked follow.
//
// The package does not verify who answers at an address, and stores nothing on disk.
package names
