// Package terminal, which is for rsqld's own tests, runs a program in a pseudo-terminal, sends input to it and returns
// what a user would see. It works on Linux.
package terminal
