package testcluster_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestBrokenLogEndsTheProcess proves that a node that cannot write its log exits with a code other than 0 and logs the
// reason, that the other nodes continue, and that the node refuses to start without its log.
func TestBrokenLogEndsTheProcess(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	nodes[0].exec("create table big(x)")
	broken := leaderOf(t, nodes...)
	others := except(nodes, broken)
	must(t, os.RemoveAll(filepath.Join(broken.data, "wal")))
	// The open files can still be written. The node stops when it needs a new segment.
	eventually(t, broken.name+" to end", func(ctx context.Context) error {
		if isClosed(broken.exited) {
			return nil
		}
		err := execute(ctx, broken.config(), "insert into big values(?)", make([]byte, 100_000))
		if err == nil {
			err = errors.New("the node still accepts writes")
		}
		return err
	})
	if code := broken.command.ProcessState.ExitCode(); code <= 0 {
		t.Errorf("the exit code is %d", code)
	}
	if log := broken.logs.String(); !strings.Contains(log, "writing the log") || strings.Contains(log, "goroutine ") {
		t.Errorf("the log is\n%s", tail(log, 20))
	}
	leaderOf(t, others...).exec("insert into big values(1)")
	broken.launch()
	select {
	case <-broken.exited:
	case <-time.After(patience):
		t.Fatal("the node starts without its log")
	}
	if !strings.Contains(broken.logs.String(), "its log is missing") {
		t.Errorf("the log is\n%s", tail(broken.logs.String(), 20))
	}
}
