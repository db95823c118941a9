package db

import (
	"context"
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error = fault.Error

// refusals are errors of invalid proposals, which were certainly not made.
var refusals = []error{
	raft.ErrUnsupportedChange, raft.ErrMember, raft.ErrReused, raft.ErrTooManyMembers, raft.ErrNotMember, raft.ErrNotLearner,
	raft.ErrNotVoter, raft.ErrLastVoter,
}

// proposalError converts the error of a proposal that was not applied. ctx is the context of the proposal.
func (n *Node) proposalError(ctx context.Context, err error) *fault.Error {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case is(replica.ErrOutcomeUnknown):
		for _, why := range []error{errNoQuorum, errDiskFull} {
			if is(why) {
				err = why
			}
		}
		return fault.OutcomeUnknown(err)
	case is(errNoQuorum), is(errDiskFull):
		return n.noQuorum()
	case ctx.Err() != nil:
		return fault.Ended(ctx)
	case is(raft.ErrBusy):
		return fault.Busy("too many writes are waiting for the log")
	case is(replica.ErrNoRoom):
		return n.disk.FullError(err.Error())
	case is(raft.ErrNotCaughtUp):
		return fault.Busy(err.Error())
	case is(raft.ErrNotLeader), is(raft.ErrTermChanged), is(raft.ErrTransferring), is(replica.ErrDropped):
		return n.noQuorum()
	case is(replica.ErrClosed):
		return fault.ShuttingDown()
	case is(replica.ErrTooLarge):
		return fault.TooLarge("%v", err)
	case slices.ContainsFunc(refusals, is):
		return fault.Protocol("%v", err)
	}
	return fault.OutcomeUnknown(err)
}
