// Package engine is kept for compatibility and for rsqld's own commands. It has only aliases and forwarders for the
// released names of the engine, which executes the log on SQLite.
//
// The types keep the fields and methods that they had in release 0.7.0. Later members are visible through the aliases,
// but are no part of this promise, and may change in any release.
//
// The definitions and their full comments are in db/internal/engine and the packages below it. Applications use package
// db or db/driver.
package engine
