package cli

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/rsqld/rsqld/db"
)

// queueOutput makes the program independent of the readers of both output streams, which must not stop a node. The
// caller calls flush after its last output.
func (e *Environment) queueOutput() (flush func()) {
	if e.catchBrokenPipe != nil {
		e.catchBrokenPipe()
	}
	stdout := db.NewLogWriter(e.Stdout)
	e.output = db.NewLogWriter(e.Stderr)
	e.Stdout, e.Stderr = stdout, e.output
	return func() {
		stdout.Flush()
		e.output.Flush()
	}
}

// catchBrokenPipe turns a write to a closed pipe into an error. Child processes would inherit signal.Ignore.
func catchBrokenPipe() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
