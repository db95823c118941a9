package repl

import "golang.org/x/sys/unix"

// keepOutput makes the terminal on standard input keep its output at Ctrl-C. Otherwise it discards what it has not displayed,
// and Linux may never wake a program that waits until it can write more.
func keepOutput() error {
	mode, err := unix.IoctlGetTermios(unix.Stdin, unix.TCGETS)
	if err != nil {
		return err
	}
	mode.Lflag |= unix.NOFLSH
	return unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, mode)
}
