package repl

import "golang.org/x/sys/unix"

// The requests of ioctl for the mode of a terminal.
const getMode, setMode = unix.TCGETS, unix.TCSETS

// keepOutput makes the terminal on standard input keep its output at Ctrl-C. Otherwise it discards what it has not displayed,
// and Linux may never wake a program that waits until it can write more.
func keepOutput() error {
	return changeMode(func(mode *unix.Termios) { mode.Lflag |= unix.NOFLSH })
}
