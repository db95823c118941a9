package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// The log is written to the disk in parts, long before a checkpoint syncs it.
func TestWriteback(t *testing.T) {
	var written int64
	// It has no goroutine, so the signal remains.
	c := &Checkpointer{thresholds: defaultThresholds, grown: make(chan struct{}, 1)}
	c.config.Written = func() int64 { return written }
	for _, step := range []struct{ megabytes, signals int }{{0, 0}, {2, 1}, {0, 0}, {2, 1}} {
		written += int64(step.megabytes) << 20
		c.AfterBatch(new(writer.Writer))
		if len(c.grown) != step.signals {
			t.Fatalf("%d signals after %d more MB, want %d", len(c.grown), step.megabytes, step.signals)
		}
		for range step.signals {
			<-c.grown
		}
	}
	log := filepath.Join(t.TempDir(), "log")
	if err := errors.Join(os.WriteFile(log, make([]byte, 4096), 0o600), files.StartWriteback(log)); err != nil {
		t.Error(err)
	}
}
