package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/task"
)

// startPause is the time between two attempts of CatchUp under one leader.
const startPause = 250 * time.Millisecond

// CatchUp runs from the start of the node until it has applied all that the cluster had committed by then.
func (pr *Progress) CatchUp(ctx context.Context) {
	for {
		leader, _, changed := pr.replica.Leader()
		if leader != 0 && pr.AwaitNewest(ctx) == nil {
			close(pr.caughtUp)
			return
		}
		if _, ended := task.Pause(ctx, startPause, changed); ended != nil {
			return
		}
	}
}

// AwaitStart waits until CatchUp has succeeded. Otherwise the error says what the node lacks.
func (pr *Progress) AwaitStart(ctx context.Context) error {
	select {
	case <-pr.caughtUp:
	case <-pr.replica.Done():
	case <-ctx.Done():
	}
	switch leader, _, _ := pr.replica.Leader(); {
	case task.IsClosed(pr.caughtUp):
		return nil
	case ctx.Err() == nil:
		return fmt.Errorf("it has stopped: %w", pr.replica.Err())
	case leader == 0:
		return fmt.Errorf("%s (%w)", pr.cluster.NoQuorum().Message, context.Cause(ctx))
	}
	return fmt.Errorf("it has applied the log up to index %d (%w)",
		pr.replica.Applied(), errors.Join(pr.replica.ApplyErr(), context.Cause(ctx)))
}
