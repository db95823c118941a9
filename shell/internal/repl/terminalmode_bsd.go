//go:build unix && !linux

package repl

import "golang.org/x/sys/unix"

// The requests of ioctl for the mode of a terminal.
const getMode, setMode = unix.TIOCGETA, unix.TIOCSETA

func keepOutput() error { return nil }
