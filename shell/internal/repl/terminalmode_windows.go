package repl

import "os"

func keepOutput() error { return nil }

// disableSignalKeys does nothing, because without blocks the line editor runs during the whole prompt.
func disableSignalKeys() {}

// detachInput returns the console, which stays standard input.
func detachInput() int { return int(os.Stdin.Fd()) }
