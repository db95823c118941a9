package process

import (
	"fmt"
	"time"
)

// `make soak` runs the drills, which are the tests whose names begin with TestDrill. With the build tag soak, each
// drill takes its full time, checks time limits and prints a summary line. Without the tag the drills are short, and
// those that need an otherwise idle machine are excluded.

// lasting returns the duration of a drill.
func lasting(short, full time.Duration) time.Duration {
	if soaking {
		return full
	}
	return short
}

// report prints the summary line of a drill.
func report(format string, args ...any) {
	if soaking {
		fmt.Printf("drill="+format+"\n", args...)
	}
}
