//go:build unix

package repl

import (
	"sync"

	"golang.org/x/sys/unix"
)

// changeMode changes the mode of the terminal on standard input.
func changeMode(change func(*unix.Termios)) error {
	mode, err := unix.IoctlGetTermios(unix.Stdin, getMode)
	if err != nil {
		return err
	}
	change(mode)
	return unix.IoctlSetTermios(unix.Stdin, setMode, mode)
}

// disableSignalKeys makes the terminal send Ctrl-C and Ctrl-Z as keys. The line editor does so only while it waits for a
// key, and Ctrl-C must also discard a paste that the shell is still printing.
func disableSignalKeys() {
	// It fails if the terminal is closed, which the next read reports.
	_ = changeMode(func(mode *unix.Termios) { mode.Lflag &^= unix.ISIG })
}

// detachInput replaces standard input by a pipe that stays empty, and returns the descriptor of the terminal. The line
// editor changes the mode of standard input at each prompt, and no lock can stop it.
var detachInput = sync.OnceValue(func() int {
	var pipe [2]int
	terminal, err := unix.Dup(unix.Stdin)
	if err != nil || unix.Pipe(pipe[:]) != nil || unix.Dup2(pipe[0], unix.Stdin) != nil {
		return unix.Stdin // without a free descriptor, the mode must still be restored
	}
	return terminal
})
