package process

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// awaitLine waits until the log of a node matches a pattern.
func (p *Process) awaitLine(pattern string) {
	p.t.Helper()
	p.eventually("to log "+pattern, func(context.Context) error {
		if !regexp.MustCompile(pattern).MatchString(p.Logs.String()) {
			return errors.New("no line matches")
		}
		return nil
	})
}

// TestMessagesAboutFailures proves what the logs, the status and a transaction say while voters fail.
func TestMessagesAboutFailures(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	learner := New(t, "n4", "--learner").Joins(nodes[0], nodes[0]).Start()
	learner.awaitLine(`msg="role changed".* role=learner`)
	if strings.Contains(learner.Logs.String(), "role=follower") {
		t.Errorf("the learner logs\n%s", learner.Logs)
	}
	first := LeaderOf(t, nodes...)
	others := Except(nodes, first)
	config := others[0].Config()
	config.Target = driver.TargetAny
	harness.Must(t, harness.WithConn(t.Context(), config, func(c *driver.Conn) error {
		if _, err := harness.Query(t.Context(), c, "", "begin immediate"); err != nil {
			return err
		}
		if _, err := harness.Query(t.Context(), c, "", "create table t(x)"); err != nil {
			return err
		}
		first.Kill()
		_, err := harness.Query(t.Context(), c, "", "insert into t values(1)")
		if err == nil || !strings.Contains(err.Error(), "lost the leader "+first.Name) ||
			strings.Contains(err.Error(), "no quorum") {
			t.Errorf("the transaction ends with %v", err)
		}
		return nil
	}))
	second := LeaderOf(t, others...)
	Except(others, second)[0].Kill()
	second.awaitLine(`level=WARN msg="role changed".*why="lost quorum"`)
	out, code := Run(t, "", "status", "--data", second.Data)
	if code != 1 || !strings.Contains(out, "remedy: start it") || strings.Contains(out, "rsqld remove") {
		t.Errorf("without a quorum, status exits with %d:\n%s", code, out)
	}
}
