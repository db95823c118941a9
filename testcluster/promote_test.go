package testcluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestPromoteLagging proves that a learner that lags is not promoted and that the error contains its lag. The same
// command succeeds after the learner has caught up. A stopped learner is refused too.
func TestPromoteLagging(t *testing.T) {
	t.Parallel()
	ctx := harness.Timeout(t, 2*harness.Patience)
	c := harness.StartWith(t, 2*harness.Patience, testcluster.Config{Nodes: 1, Learners: 1}, t.Output())
	promote := func(ctx context.Context) error {
		return harness.Manage(ctx, harness.NodeConfig(c, 1), "promote", "n2")
	}
	c.Disk(2).Stall()
	harness.MustAsk(t, ctx, c, 1, "create table t(x)")
	for i := range 10 {
		harness.MustAsk(t, ctx, c, 1, fmt.Sprintf("insert into t values(%d)", i))
	}
	if err := promote(ctx); err == nil || !strings.Contains(err.Error(), "lags: it has entries up to") || strings.Contains(err.Error(), ", 0 less") {
		t.Errorf("promoting a learner that lags returns %v", err)
	}
	c.Disk(2).Resume()
	harness.Must(t, c.Kill(2))
	harness.Eventually(t, "the refusal of a stopped learner", func(ctx context.Context) error {
		if err := promote(ctx); err == nil || !strings.Contains(err.Error(), "does not answer: start it") {
			return fmt.Errorf("promoting it returns %v", err)
		}
		return nil
	})
	harness.Must(t, c.Restart(ctx, 2))
	harness.Eventually(t, "the learner to be promoted", promote)
	if got := c.Node(1).Status().Raft.Configuration; len(got.Voters) != 2 {
		t.Errorf("the members are %v", got)
	}
}
