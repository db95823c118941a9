package cli

import (
	"os"
	"syscall"
)

// programSignals mean nothing to a demo, which only passes them on. An empty list would select all signals.
var programSignals = []os.Signal{syscall.SIGQUIT}

// isInForeground is always true, because only a console can interrupt a process, and it interrupts all of them.
func isInForeground() bool { return true }
