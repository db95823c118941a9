// Package verify lets all members hash each database as of one entry, and compares the hashes.
//
// A verification begins on request, by schedule, or because a member has an open question. It waits for a member as
// long as that makes progress. Package heal counts the votes, and repairs the copies that a majority contradicts.
package verify
