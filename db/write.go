package db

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

// propose adds the time and the seed to a command, proposes it in term, and returns its result after this node has
// applied it. Errors are those of ProposalError. The error of an applied command is in its result.
func (n *Node) propose(ctx context.Context, term raft.Term, c *commandpb.Command) (*engine.Result, *fault.Error) {
	result, _, failed := n.proposeChanges(ctx, term, c, 0)
	return result, failed
}

// proposeChanges is propose for a command that changes pages with up to so many bytes. It also returns how long the command
// waited for other writers.
func (n *Node) proposeChanges(ctx context.Context, term raft.Term, c *commandpb.Command, changed uint64) (_ *engine.Result, waited time.Duration, _ *fault.Error) {
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	began := time.Now()
	free, leave, failed := n.enterWrite(ctx, c)
	waited = time.Since(began)
	n.measured.Waits.AddTime(waited)
	if failed != nil {
		return nil, waited, failed
	}
	defer leave()
	result, failed := n.submit(ctx, term, c, changed, free)
	return result, waited, failed
}

// submit is proposeChanges for a caller that has entered the gate. free is the disk space in bytes that enough voters are
// known to have, or 0.
func (n *Node) submit(ctx context.Context, term raft.Term, c *commandpb.Command, changed, free uint64) (*engine.Result, *fault.Error) {
	stamp, failed := n.clock.Stamp()
	if failed != nil {
		return nil, failed
	}
	if err := n.engine.Admit(c); err != nil {
		return nil, fault.Denied("%v", err)
	}
	c.Version, c.Time = command.LeastVersion(c), stamp
	c.Seed = rand.Uint64()
	data, err := command.Encode(c)
	if err != nil {
		return nil, fault.TooLarge("%v", err)
	}
	reserved := false
	if bytes := disk.WriteBytes(len(data), changed); bytes > free || n.replica.RoomErr() != nil {
		if reserved, failed = n.disk.CheckSpace(c, bytes); failed != nil {
			return nil, failed
		}
	}
	propose := n.replica.Propose
	if reserved {
		propose = n.replica.ProposeReserved
	}
	began := time.Now()
	applied, err := propose(ctx, term, data)
	if err != nil {
		return nil, n.cluster.ProposalError(ctx, err)
	}
	n.measured.Commits.Since(began)
	result, ok := applied.Result.(*engine.Result)
	if !ok {
		return nil, fault.OutcomeUnknown(fmt.Errorf("entry %v was applied with a %T as its result", applied.ID, applied.Result))
	}
	return result, nil
}

// digest returns a hash of a request as its client sent it, never zero. It detects a second request with a used number.
func digest(request proto.Message) uint64 {
	const usualRequest = 256 // bytes
	encoded, err := wire.Marshal(make([]byte, 0, usualRequest), request)
	if err != nil {
		return 1 // not UTF-8: command.Encode refuses it
	}
	sum := sha256.Sum256(encoded)
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// proposeMember is propose for a command about the cluster. It also returns the error of the applied command.
func (n *Node) proposeMember(ctx context.Context, term raft.Term, c *commandpb.Command) *fault.Error {
	_, failed := fault.Succeeded(n.propose(ctx, term, c))
	return failed
}
