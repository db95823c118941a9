package repl

func keepOutput() error { return nil }

// disableSignalKeys does nothing, because without blocks the line editor runs during the whole prompt.
func disableSignalKeys() {}
