package store

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// releaseTimeout limits the time in which a peer has to release space.
const releaseTimeout = 5 * time.Second

// makeSpace returns an error if too few voters have space for a command that writes so many bytes, even after they have
// released what they can spare. reserved reports whether the command uses the reserve.
func (sh *shared) makeSpace(ctx context.Context, c *commandpb.Command, bytes uint64) (reserved bool, _ *fault.Error) {
	if reserved, failed := sh.disk.CheckSpace(c, bytes); failed == nil {
		return reserved, nil
	}
	sh.releaseSpace(ctx, disk.ForWrite, sh.disk.LacksForWrite(c, bytes))
	return sh.disk.CheckSpace(c, bytes)
}

// releaseSpace asks members to release space, and waits for it. It reports disk.Released.WasDelayed of any of them.
func (sh *shared) releaseSpace(ctx context.Context, p disk.Purpose, lacks disk.Lacks) (wasDelayed bool) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	return slices.Contains(task.InParallel(slices.Sorted(maps.Keys(lacks)), func(id raft.ID) bool {
		if id == sh.self.Node {
			return sh.disk.Release(int64(lacks[id]), p).WasDelayed
		}
		r, failed := cluster.QueryOne[disk.Released](ctx, sh.cluster, id, "release",
			strconv.FormatUint(lacks[id], 10), string(p))
		if failed != nil { // as from a program without the verb; the member remains full
			sh.log.Debug("a member has released no space", "node", sh.self.Node, "peer", id, "err", failed)
			return false
		}
		sh.disk.NoteReleased(id, r)
		return r.WasDelayed
	}), true)
}
