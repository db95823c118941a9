package db

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// enterWrite is gate.enter for a command. free is the disk space in bytes that enough voters have, or 0 if it must be
// checked again: the command uses the reserve, or has waited for others.
func (n *Node) enterWrite(ctx context.Context, c *commandpb.Command) (free uint64, leave func(), failed *fault.Error) {
	if n.removesRight(c.GetSetUser()) {
		return 0, n.gate.leave, n.gate.enterFirst(ctx)
	}
	ahead, enough := n.disk.HaveSpaceAhead()
	if !enough && !disk.UsesReserve(c) {
		leave, failed = n.quiesce(ctx)
		return 0, leave, failed
	}
	if enough && n.gate.tryEnter() {
		return ahead, n.gate.leave, nil
	}
	return 0, n.gate.leave, n.gate.enter(ctx)
}

// checkMembersSpace returns an error if a member reports too little disk space for a new file of this size.
func (n *Node) checkMembersSpace(size uint64) *fault.Error {
	n.disk.Check()
	for _, m := range n.cluster.Members() {
		if s := n.disk.SpaceOf(m.ID); s.Free > 0 && s.Free < size+s.Reserve {
			return &fault.Error{Class: sqlpb.Class_CLASS_DISK_FULL, Code: fault.CodeFull, Extended: fault.CodeFull, Unchanged: true, Message: fmt.Sprintf(
				fault.FullText+"the file has %s, but node %d has %s free and reserves %s (limit disk.reserve); free space on its disk, or remove the node",
				disk.SizeText(size), m.ID, disk.SizeText(s.Free), disk.SizeText(s.Reserve))}
		}
	}
	return nil
}

// watchSpace checks the disk until the node closes, and truncates the database file after a VACUUM. While the node has little
// space, it returns the pages of deleted rows to the file system.
func (n *Node) watchSpace(ctx context.Context) {
	var v vacuumer
	for {
		rest := transport.UntilNext(disk.SpaceInterval)
		now := n.disk.Check()
		n.updateFitness()
		if err := n.quarantine.KeepBallast(now.Free); err != nil {
			n.log.Debug("cannot create the ballast", "node", n.self.Node, "err", err)
		}
		if disk.IsShort(now) {
			if err := n.engine.Shrink(); err != nil && ctx.Err() == nil {
				n.log.Debug("SQLite's write-ahead log cannot be moved into the database", "node", n.self.Node, "err", err)
			}
		} else {
			n.engine.Trim()
		}
		if n.vacuumShort(ctx, &v) {
			rest = vacuumPause
		}
		if !task.Sleep(ctx, rest) {
			return
		}
	}
}
