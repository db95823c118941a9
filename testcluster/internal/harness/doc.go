// Package harness contains what the tests of whole clusters share: waiting for a condition, statements in a session, and
// clusters in the process of the test. Functions that take a *testing.T end the test if they fail.
//
// It starts no processes; package process does.
package harness
