package db

import (
	"io"

	"github.com/rsqld/rsqld/db/internal/node/logqueue"
)

// LogWriter is a writer for the handler of Config.Logger that keeps a stalled reader from blocking the node. It queues
// up to 1 MiB, and drops and counts further lines. Pass its method Warnings to Node.AddHealthCheck, and call Flush
// before the program ends.
type LogWriter = logqueue.Writer

// NewLogWriter returns a LogWriter that writes to out.
func NewLogWriter(out io.Writer) *LogWriter { return logqueue.New(out) }
