//go:build !cgo

package cli

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The timer slack is the time by which Linux may extend the sleep of a thread (PR_SET_TIMERSLACK in prctl(2)).
const (
	defaultSlack = 50 * time.Microsecond
	nodeSlack    = time.Millisecond
)

// raiseTimerSlack sets the timer slack of all threads to nodeSlack, unless the user has changed it. New threads inherit it.
//
// While a goroutine is in fdatasync, the monitor of Go's scheduler wakes up every 20 µs, and threads that look for work
// sleep for 3 µs. With few cores, each of these wake-ups interrupts a thread that works. A larger slack makes the writes of
// one client 1.3 times as fast. In return, timers may be 1 ms late.
func raiseTimerSlack() {
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err == nil && time.Duration(slack) == defaultSlack {
		// A sandbox may refuse the call. The node is then only slower.
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(nodeSlack), 0)
	}
}
