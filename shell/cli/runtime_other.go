//go:build !linux || cgo

package cli

// raiseTimerSlack has no effect. Only Linux has a timer slack, and a program with cgo cannot change it for all threads.
func raiseTimerSlack() {}
