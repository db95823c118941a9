// Package address decides where a node without Config.Listen listens, and which address it advertises.
//
// Where a node listens never depends on the state of the network, which may come up after the node. It listens on all
// addresses if a peer or the node itself is known by a network address, and otherwise on loopback.
//
// What it advertises follows the network, and is the first of these:
//
//  1. The address of its last run, while that leads to this machine. Clients and earlier releases rely on it.
//  2. Its own entry of Join, as written. If that name may stand for several nodes, the IP address that DNS lists for
//     this machine.
//  3. The source of its route to a peer.
//
// The package opens no listener and sends nothing to a peer. Package member publishes a new address.
package address
