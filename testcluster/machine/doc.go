// Package machine, which is for rsqld's own tests, ends tests that need something which this machine lacks. It does not
// find out what the machine has. It also tells go test about the inputs of child processes.
package machine
