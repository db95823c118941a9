// Package rsqldtest provides databases for the tests of applications that use rsqld.
//
// A database is a cluster of one node in the process of the test. It executes SQL exactly as a larger cluster does, also
// transactions and errors. It needs no network, no other program and no configuration. A test that stops or disconnects
// nodes needs several of them: open them with package db.
//
// A database runs in real time. Neither create nor use one inside a bubble of [testing/synctest].
package rsqldtest
