package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// Two faults that users give their clusters: a leader that moves, and a disk that breaks.
func TestMoveLeaderAndFail(t *testing.T) {
	t.Parallel()
	config := harness.ShortLog(3)
	config.ElectionTimeout = 2 * time.Second
	c, ctx := harness.StartWith(t, harness.Patience, config, t.Output()), harness.Timeout(t, harness.Patience)
	first := harness.AwaitLeader(t, ctx, c)
	harness.Must(t, harness.Execute(ctx, harness.ConfigOf(c), "create table t(id integer primary key, b)"))
	harness.Fill(t, ctx, c, first, 1, harness.LargeRow)

	term, stop := c.State(first).Term, c.MoveLeader(ctx, 50*time.Millisecond)
	harness.Eventually(t, "two transfers", func(context.Context) error {
		if now := c.State(first).Term; now < term+2 {
			return fmt.Errorf("the term is %d after %d", now, term)
		}
		return nil
	})
	if moved := stop(); moved == 0 {
		t.Error("no transfer was counted")
	}

	leader := harness.AwaitLeader(t, ctx, c)
	broken := harness.Without(c, leader)[0]
	c.Disk(broken).Fail()
	harness.MustAsk(t, ctx, c, leader, harness.LargeRow)
	harness.SameContent(t, c, leader, harness.Without(c, broken)...)
	harness.Eventually(t, "the end of the node", func(context.Context) error {
		if err := c.Node(broken).Err(); !errors.Is(err, testcluster.ErrBroken) {
			return fmt.Errorf("its error is %v", err)
		}
		return nil
	})
	if harness.Health(harness.Timeout(t, 100*time.Millisecond), c, broken) == nil {
		t.Error("a node with a broken disk is ready")
	}
	if err := c.Kill(broken); err != nil && !errors.Is(err, testcluster.ErrBroken) {
		t.Error(err)
	}
}
