package testcluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster"
)

// TestPromoteLagging proves that a learner that lags is not promoted and that the error contains its lag. The same
// command succeeds after the learner has caught up. A stopped learner is refused too.
func TestPromoteLagging(t *testing.T) {
	t.Parallel()
	ctx := timeout(t, 2*patience)
	c := startWith(t, 2*patience, testcluster.Config{Nodes: 1, Learners: 1}, t.Output())
	promote := func(ctx context.Context) error {
		return manage(ctx, nodeConfig(c, 1), "promote", "n2")
	}
	c.Disk(2).Stall()
	mustAsk(t, ctx, c, 1, "create table t(x)")
	for i := range 10 {
		mustAsk(t, ctx, c, 1, fmt.Sprintf("insert into t values(%d)", i))
	}
	if err := promote(ctx); err == nil || !strings.Contains(err.Error(), "lags: it has entries up to") || strings.Contains(err.Error(), ", 0 less") {
		t.Errorf("promoting a learner that lags returns %v", err)
	}
	c.Disk(2).Resume()
	must(t, c.Kill(2))
	eventually(t, "the refusal of a stopped learner", func(ctx context.Context) error {
		if err := promote(ctx); err == nil || !strings.Contains(err.Error(), "does not answer: start it") {
			return fmt.Errorf("promoting it returns %v", err)
		}
		return nil
	})
	must(t, c.Restart(ctx, 2))
	eventually(t, "the learner to be promoted", promote)
	if got := c.Node(1).Status().Raft.Configuration; len(got.Voters) != 2 {
		t.Errorf("the members are %v", got)
	}
}
