// Package machine ends tests that need something which this machine lacks. It does not find out what the machine has.
//
// It exists for the tests of this repository, in all its directories.
package machine
