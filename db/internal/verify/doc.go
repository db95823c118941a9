// Package verify lets all members hash their content as of one entry, and compares the hashes.
//
// It waits for a member as long as that makes progress. It only reports a difference and repairs nothing.
package verify
