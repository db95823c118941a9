// Package verify lets all members hash their content as of one entry, and compares the hashes.
//
// It waits for a member as long as that makes progress. A verification that a client has requested only reports a
// difference. After a scheduled one, a node that differs from a majority quarantines itself, and package heal repairs it.
package verify
