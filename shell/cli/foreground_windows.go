package cli

// isInForeground is always true, because only a console can interrupt a process, and it interrupts all of them.
func isInForeground() bool { return true }
