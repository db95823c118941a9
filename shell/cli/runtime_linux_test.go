//go:build !cgo

package cli

import (
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestRaiseTimerSlack proves that a node replaces the default slack in all threads, and keeps a slack that the user has set.
func TestRaiseTimerSlack(t *testing.T) {
	// all fails the process if the threads return different results.
	all := func(option uintptr, slack time.Duration) time.Duration {
		result, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, option, uintptr(slack), 0)
		if errno != 0 {
			t.Fatal(errno)
		}
		return time.Duration(result)
	}
	defer all(unix.PR_SET_TIMERSLACK, defaultSlack)
	for before, want := range map[time.Duration]time.Duration{defaultSlack: nodeSlack, time.Microsecond: time.Microsecond} {
		all(unix.PR_SET_TIMERSLACK, before)
		raiseTimerSlack()
		if got := all(unix.PR_GET_TIMERSLACK, 0); got != want {
			t.Errorf("a slack of %v becomes %v, want %v", before, got, want)
		}
	}
}
