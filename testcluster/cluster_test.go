package testcluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// steady starts a cluster whose leader, node 1, remains although the machine is busy.
func steady(t *testing.T, nodes int) *testcluster.Cluster {
	t.Helper()
	return harness.StartWith(t, harness.Patience, testcluster.Config{Nodes: nodes, ElectionTimeout: 2 * time.Second}, t.Output())
}

// TestKillAndRestart proves that a cluster in one process continues without a killed node, and that the node catches up
// after its restart.
func TestKillAndRestart(t *testing.T) {
	t.Parallel()
	c := steady(t, 3)
	ctx := harness.Timeout(t, harness.Patience)
	old := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, old, "create table t(x)")
	harness.Must(t, c.Kill(old))
	leader := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, leader, "insert into t values(1)")
	harness.Must(t, c.Restart(ctx, old))
	harness.Eventually(t, "the restarted node to catch up", func(ctx context.Context) error {
		return harness.Want(ctx, c, old, "select count(*) from t", "1")
	})
}

// TestFaults proves that each fault keeps a write from a learner until it ends, and that a wrong clock reaches its node.
func TestFaults(t *testing.T) {
	t.Parallel()
	c := harness.StartWith(t, harness.Patience, testcluster.Config{Nodes: 1, Learners: 1}, t.Output())
	ctx := harness.Timeout(t, harness.Patience)
	harness.MustAsk(t, ctx, c, 1, "create table t(x)")
	heal := func() error { c.Heal(); return nil }
	for rows, fault := range []struct{ begin, end func() error }{
		{func() error { return c.Partition([]int{1}, []int{2}) }, heal},
		{func() error { return c.Cut(1, 2, true) }, func() error { return c.Cut(1, 2, false) }},
		{func() error { return c.Slow(1, time.Hour) }, func() error { return c.Slow(1, 0) }},
		{func() error { return c.Stop(ctx, 2) }, func() error { return c.Restart(ctx, 2) }},
	} {
		harness.Must(t, fault.begin())
		harness.MustAsk(t, ctx, c, 1, "insert into t values(1)")
		hasRow := func(ctx context.Context) error {
			return harness.Want(ctx, c, 2, "select count(*) from t", fmt.Sprint(rows+1))
		}
		if c.Node(2) != nil && hasRow(ctx) == nil {
			t.Errorf("the write has passed fault %d", rows)
		}
		harness.Must(t, fault.end())
		harness.Eventually(t, "the learner to catch up", hasRow)
	}
	harness.Must(t, c.SetClock(2, time.Hour))
	harness.Eventually(t, "the learner to notice its clock", func(context.Context) error {
		if ahead := c.Node(2).Status().ClockAhead; ahead < 59*time.Minute {
			return fmt.Errorf("it is ahead by %v", ahead)
		}
		return nil
	})
	for _, err := range []error{c.Partition([]int{1, 1}), c.Partition([]int{3}), c.Cut(1, 3, true), c.Slow(3, 0), c.SetClock(0, 0)} {
		if err == nil {
			t.Error("a fault of a node that does not exist, or is in two groups, was accepted")
		}
	}
}
