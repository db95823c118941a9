//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// programSignals mean nothing to a demo, which only passes them on.
var programSignals = []os.Signal{unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2}

// isInForeground reports whether the keys of a terminal, such as Ctrl-C, signal this process and its children.
func isInForeground() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false // the process has none
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	own, ownErr := unix.Getpgid(0)
	return err == nil && ownErr == nil && foreground == own
}
