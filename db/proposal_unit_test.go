package db

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Each error of a proposal has its class. Only errors of proposals that were certainly not made permit a retry.
func TestProposalErrors(t *testing.T) {
	n := openUnit(t)
	live := t.Context()
	ended, cancel := context.WithCancel(live)
	cancel()
	late, stop := context.WithDeadline(live, time.Now())
	defer stop()
	closing, over := context.WithCancelCause(live)
	over(fault.ErrClosing)
	faster, lost := context.WithCancelCause(live)
	lost(transport.ErrClosed)
	unknown := fmt.Errorf("%w: %w", replica.ErrOutcomeUnknown, context.Canceled)
	never, same := sqlpb.Retry_RETRY_NEVER, sqlpb.Retry_RETRY_SAME
	for _, test := range []struct {
		ctx   context.Context
		err   error
		class sqlpb.Class
		retry sqlpb.Retry
	}{
		{live, raft.ErrNotLeader, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrTermChanged, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrTransferring, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, fmt.Errorf("at 7: %w", replica.ErrDropped), sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrBusy, sqlpb.Class_CLASS_BUSY, same},
		{live, raft.ErrNotCaughtUp, sqlpb.Class_CLASS_BUSY, same},
		{live, replica.ErrClosed, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{live, replica.ErrTooLarge, sqlpb.Class_CLASS_TOO_LARGE, never},
		{live, raft.ErrLastVoter, sqlpb.Class_CLASS_PROTOCOL, never},
		{live, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{ended, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{live, fmt.Errorf("%w: %w", replica.ErrOutcomeUnknown, cluster.ErrNoQuorum), sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{closing, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{live, fmt.Errorf("nothing was proposed: %w", cluster.ErrNoQuorum), sqlpb.Class_CLASS_NO_QUORUM, same},
		{ended, context.Canceled, sqlpb.Class_CLASS_CANCELLED, never},
		{late, context.DeadlineExceeded, sqlpb.Class_CLASS_CANCELLED, never},
		{closing, context.Canceled, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{faster, context.Canceled, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{live, errors.New("an unexpected error"), sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
	} {
		e := n.cluster.ProposalError(test.ctx, test.err)
		if e.Class != test.class || e.Retry != test.retry {
			t.Errorf("%v (context: %v) becomes %v, %v: %v; want %v, %v", test.err, context.Cause(test.ctx), e.Class, e.Retry, e, test.class, test.retry)
		}
	}
}
