package store

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

// Propose adds the time and the seed to a command, proposes it in term, and returns its result after this node has
// applied it. Errors are those of ProposalError. The error of an applied command is in its result.
func (st *Store) Propose(ctx context.Context, term raft.Term, c *commandpb.Command) (*engine.Result, *fault.Error) {
	result, _, failed := st.ProposeChanges(ctx, term, c, 0)
	return result, failed
}

// ProposeChanges is propose for a command that changes pages with up to so many bytes. It also returns how long the command
// waited for other writers.
func (st *Store) ProposeChanges(ctx context.Context, term raft.Term, c *commandpb.Command, changed uint64) (_ *engine.Result, waited time.Duration, _ *fault.Error) {
	ctx, cancel := st.cluster.Bounded(ctx)
	defer cancel()
	began := time.Now()
	free, leave, failed := st.enterWrite(ctx, c)
	waited = time.Since(began)
	st.measured.Waits.AddTime(waited)
	if failed != nil {
		return nil, waited, failed
	}
	defer leave()
	result, failed := st.Submit(ctx, term, c, changed, free)
	return result, waited, failed
}

// Submit is ProposeChanges for a caller that has entered the gate. free is the disk space in bytes that enough voters are
// known to have, or 0.
func (st *Store) Submit(ctx context.Context, term raft.Term, c *commandpb.Command, changed, free uint64) (*engine.Result, *fault.Error) {
	stamp, failed := st.clock.Stamp()
	if failed != nil {
		return nil, failed
	}
	if err := st.engine.Admit(c); err != nil {
		return nil, fault.Denied("%v", err)
	}
	c.Version, c.Time = command.LeastVersion(c), stamp
	c.Seed = rand.Uint64()
	data, err := command.Encode(c)
	if err != nil {
		return nil, fault.TooLarge("%v", err)
	}
	reserved := false
	if bytes := disk.WriteBytes(len(data), changed); bytes > free || st.replica.RoomErr() != nil {
		if reserved, failed = st.disk.CheckSpace(c, bytes); failed != nil {
			return nil, failed
		}
	}
	propose := st.replica.Propose
	if reserved {
		propose = st.replica.ProposeReserved
	}
	began := time.Now()
	applied, err := propose(ctx, term, data)
	if err != nil {
		return nil, st.cluster.ProposalError(ctx, err)
	}
	st.measured.Commits.Since(began)
	result, ok := applied.Result.(*engine.Result)
	if !ok {
		return nil, fault.OutcomeUnknown(fmt.Errorf("entry %v was applied with a %T as its result", applied.ID, applied.Result))
	}
	return result, nil
}

// Digest returns a hash of a request as its client sent it, never zero. It detects a second request with a used number.
func Digest(request proto.Message) uint64 {
	const usualRequest = 256 // bytes
	encoded, err := wire.Marshal(make([]byte, 0, usualRequest), request)
	if err != nil {
		return 1 // not UTF-8: command.Encode refuses it
	}
	sum := sha256.Sum256(encoded)
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// Change is propose for a command about the cluster. It also returns the error of the applied command.
func (st *Store) Change(ctx context.Context, term raft.Term, c *commandpb.Command) *fault.Error {
	_, failed := fault.Succeeded(st.Propose(ctx, term, c))
	return failed
}

// enterWrite is gate.enter for a command. free is the disk space in bytes that enough voters have, or 0 if it must be
// checked again: the command uses the reserve, or has waited for others.
func (st *Store) enterWrite(ctx context.Context, c *commandpb.Command) (free uint64, leave func(), failed *fault.Error) {
	if st.removesRight(c.GetSetUser()) {
		return 0, st.gate.leave, st.gate.enterFirst(ctx)
	}
	ahead, enough := st.disk.HaveSpaceAhead()
	if !enough && !disk.UsesReserve(c) {
		leave, failed = st.Quiesce(ctx)
		return 0, leave, failed
	}
	if enough && st.gate.tryEnter() {
		return ahead, st.gate.leave, nil
	}
	return 0, st.gate.leave, st.gate.enter(ctx)
}

// removesRight reports whether a change removes a right that a user has now. Such a change does not wait for the open
// transaction, which may be that of the user.
func (st *Store) removesRight(change *commandpb.SetUser) bool {
	switch change.GetAction() {
	case commandpb.SetUser_ACTION_REVOKE, commandpb.SetUser_ACTION_REMOVE:
		return true
	case commandpb.SetUser_ACTION_CHANGE:
		user, _ := st.engine.Users().Get(change.User.Name)
		return change.User.Role < uint32(user.Role) || change.User.Disabled && !user.Disabled
	}
	return false
}
