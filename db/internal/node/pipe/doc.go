// Package pipe connects a client in the node's process with its session, without a network and without encoding.
//
// The client's end is a driver.Stream. The package does not look at the requests.
package pipe
