package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestBrokenLogEndsTheProcess proves that a node that cannot write its log exits with a code other than 0 and logs the
// reason, that the other nodes continue, and that the node refuses to start without its log.
func TestBrokenLogEndsTheProcess(t *testing.T) {
	machine.NeedsUnix(t, "deleting open files")
	t.Parallel()
	nodes := Trio(t)
	nodes[0].Exec("create table big(x)")
	broken := LeaderOf(t, nodes...)
	others := Except(nodes, broken)
	harness.Must(t, os.RemoveAll(filepath.Join(broken.Data, "wal")))
	// The open files can still be written. The node stops when it needs a new segment, unless its periodic search for
	// deleted files comes first.
	harness.Eventually(t, broken.Name+" to end", func(ctx context.Context) error {
		if broken.isDown() {
			return nil
		}
		err := harness.Execute(ctx, broken.Config(), "insert into big values(?)", make([]byte, 100_000))
		if err == nil {
			err = errors.New("the node still accepts writes")
		}
		return err
	})
	if code := broken.run.State().ExitCode(); code <= 0 {
		t.Errorf("the exit code is %d", code)
	}
	log := broken.Logs.String()
	hasReason := strings.Contains(log, "writing the log") || strings.Contains(log, ".wal was deleted or moved")
	if !hasReason || strings.Contains(log, "goroutine ") {
		t.Errorf("the log is\n%s", launch.Tail(log, 20))
	}
	LeaderOf(t, others...).Exec("insert into big values(1)")
	broken.Launch()
	select {
	case <-broken.run.Ended():
	case <-time.After(harness.Patience):
		t.Fatal("the node starts without its log")
	}
	if !strings.Contains(broken.Logs.String(), "its log is missing") {
		t.Errorf("the log is\n%s", launch.Tail(broken.Logs.String(), 20))
	}
}
