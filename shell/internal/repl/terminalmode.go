package repl

import (
	"fmt"
	"os"

	"github.com/peterh/liner"
	"golang.org/x/term"
)

// Escape sequences for bracketed paste mode, in which the terminal marks pasted text.
const (
	pasteModeOn  = "\x1b[?2004h"
	pasteModeOff = "\x1b[?2004l"
)

// SaveTerminal returns a function that restores the current mode of the terminal, for a program that ends without
// Close. Its shell may still be running, so the function also takes the terminal away from it.
func SaveTerminal() (restore func()) {
	mode, err := term.GetState(int(os.Stdin.Fd()))
	return func() {
		terminal := detachInput()
		fmt.Print(pasteModeOff)
		if err == nil {
			_ = term.Restore(terminal, mode) // fails if the terminal is closed
		}
	}
}

// saveWithoutPaste is saveMode with a function that also ends bracketed paste mode.
func saveWithoutPaste() (restore func()) {
	restoreMode := saveMode()
	return func() {
		restoreMode()
		fmt.Print(pasteModeOff)
	}
}

// saveMode returns a function that restores the current mode of the terminal, if there is one.
func saveMode() (restore func()) {
	mode, err := liner.TerminalMode()
	return func() {
		if err == nil {
			_ = mode.ApplyMode() // fails if the terminal is closed
		}
	}
}
