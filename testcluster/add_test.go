package testcluster_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestAdd proves that Add adds a voter and a learner through any running node, that State returns their roles, and that
// Add fails if no node runs.
func TestAdd(t *testing.T) {
	c := harness.StartCluster(t, 1)
	ctx := harness.Timeout(t, harness.Patience)
	for i, learner := range []bool{false, true} {
		if got, err := c.Add(ctx, learner); err != nil || got != i+2 {
			t.Fatalf("added node %d, %v", got, err)
		}
	}
	harness.Eventually(t, "the second node to vote", func(context.Context) error {
		for i, role := range []string{"leader", "follower", "learner"} {
			if s := c.State(i + 1); s.Voters != 2 || s.Role != role && (i == 2 || s.Role != "leader" && s.Role != "follower") {
				return fmt.Errorf("node %d is %+v, want a %s", i+1, s, role)
			}
		}
		return nil
	})
	if c.Size() != 3 {
		t.Errorf("the cluster has %d nodes", c.Size())
	}
	for i := 1; i <= 3; i++ {
		harness.Must(t, c.Kill(i))
	}
	if s := c.State(1); s.Role != "" {
		t.Errorf("the state of a stopped node is %+v", s)
	}
	if _, err := c.Add(ctx, false); err == nil {
		t.Error("a node was added although no other runs")
	}
}
