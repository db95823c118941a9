// Package verdict replaces entries that no voter can execute.
//
// A [Case] is such an entry, and yields the Verdict that the leader may append for it. A [Book] collects the verdicts
// of a log, and puts their replacements in the place of the entries. "Entries that fail" in
// db/internal/engine/DESIGN.md explains why all nodes then have the same result.
//
// The package does not execute entries, and does not decide whether a verdict is safe.
package verdict
