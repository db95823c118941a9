// Package loopback finds ports on 127.0.0.1 for the nodes of tests and of rsqld demo. A port stays free while its node
// is stopped, even if several processes use this package at once.
//
// The program links this package, so it must not import package testing. It starts no process; package launch does.
package loopback
