// Package task contains the goroutines of a node in a [Lifetime], and has the functions with which they wait.
//
// Every wait ends with its context. A node that is closed has no goroutine left.
package task
