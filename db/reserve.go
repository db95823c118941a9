package db

import (
	"context"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A cluster with full disks must still delete rows, elect leaders and change its members. Each node therefore reserves a
// part of its disk (Config.DiskReserve). The leader proposes a write only if a majority of the voters has free space besides
// the reserve. Statements that only delete may use the reserve (DELETE, DROP, PRAGMA incremental_vacuum), and so may all
// commands that are not SQL.
//
// A write of a few bytes can change many pages. If the largest ordinary script (sql.light_bytes) might not fit, the leader
// therefore tries each script on a private view first (see heavy.go), and then knows how much space it needs. It also knows how
// much space each voter needs for entries that it has not applied yet (space.backlog).
//
// Only the leader checks this, before it proposes a command. Replicas execute each entry of the log regardless of their free
// space, because they would diverge if each decided for itself.

const (
	// deleteBytes must be free for a command that uses the reserve.
	deleteBytes = 1 << 20
	// pageCopies is how often a changed page is on the disk: in SQLite's write-ahead log and in the database file.
	pageCopies = 2
	// writeCopies is how often the content of a write is on the disk. It is in the log too.
	writeCopies = pageCopies + 1
	// writesAhead is how many writes of the largest recent size must fit into the free space, besides the largest ordinary
	// script. If fewer fit, the leader executes one write at a time, so that it knows the free space before each.
	writesAhead = 64
)

// usesReserve reports whether a command may use the reserve.
func usesReserve(c *commandpb.Command) bool {
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return !slices.ContainsFunc(body.Script.Statements, func(s *sqlpb.Statement) bool { return !onlyDeletes(s.Sql) })
	case *commandpb.Command_Transaction:
		return !slices.ContainsFunc(body.Transaction.Steps, func(s *commandpb.Step) bool { return !onlyDeletes(s.GetStatement().GetSql()) })
	case *commandpb.Command_UploadPart:
		return false
	}
	return true
}

// onlyDeletes reports whether all statements of a text begin with DELETE, DROP, SELECT, PRAGMA incremental_vacuum or
// PRAGMA freelist_count.
func onlyDeletes(text string) bool {
	for text = sqltext.Skip(text); text != ""; text = sqltext.Skip(text) {
		s := sqltext.NewScanner(text)
		if !s.Take("delete", "drop", "select") && !(s.Take("pragma") && s.Take("incremental_vacuum", "freelist_count")) {
			return false
		}
		_, text = sqltext.Split(text)
	}
	return true
}

// demand is the disk space that a write needs on a node.
type demand struct {
	bytes uint64
	// reserve reports whether the write may use the reserve.
	reserve bool
}

func (d demand) fits(s wire.Space) bool {
	if d.reserve {
		return s.Free >= d.bytes+deleteBytes
	}
	return s.Room > d.bytes
}

// haveSpace reports whether this leader and a majority of the voters have the space for a write. The leader needs none for
// a write that may use the reserve.
func (n *Node) haveSpace(d demand) bool {
	c := n.replica.Status().Configuration
	majority := quorum.Joint[raft.ID]{Incoming: c.Voters, Outgoing: c.Outgoing}.Tally(func(id raft.ID) quorum.Answer {
		if d.fits(n.spaceOf(id)) {
			return quorum.Granted
		}
		return quorum.Refused
	})
	return majority == quorum.Won && (d.reserve || d.fits(n.spaceOf(n.self.Node)))
}

// enterWrite is gate.enter for a command. free is the disk space in bytes that enough voters have, or 0 if it must be
// checked again: the command uses the reserve, or has waited for others.
func (n *Node) enterWrite(ctx context.Context, c *commandpb.Command) (free uint64, leave func(), failed *fault.Error) {
	if n.removesRight(c.GetSetUser()) {
		return 0, n.gate.leave, n.gate.enterFirst(ctx)
	}
	ahead := demand{bytes: writesAhead*uint64(n.space.largest.Load()) + pageCopies*n.engine.LightBytes()}
	enough := n.haveSpace(ahead)
	if !enough && !usesReserve(c) {
		leave, failed = n.quiesce(ctx)
		return 0, leave, failed
	}
	if enough && n.gate.tryEnter() {
		return ahead.bytes, n.gate.leave, nil
	}
	return 0, n.gate.leave, n.gate.enter(ctx)
}

// checkSpace returns an error if too few voters have disk space for a command that writes about so many bytes. reserved
// reports whether the command uses the reserve.
func (n *Node) checkSpace(c *commandpb.Command, bytes uint64) (reserved bool, failed *fault.Error) {
	d := demand{bytes: bytes}
	if n.haveSpace(d) && n.replica.RoomErr() == nil {
		return false, nil
	}
	n.checkDisk() // there may be more space by now
	d.reserve = usesReserve(c)
	full := n.fullVoters(d)
	if full == "" || n.haveSpace(d) { // without a full voter, too few are reachable: the proposal reports that
		return d.reserve, nil
	}
	failed = n.diskFullError("too few voters have space for a write" + full)
	failed.NoSpace = true
	return d.reserve, failed
}

// fullVoters lists the connected voters without space for a write, for an error.
func (n *Node) fullVoters(d demand) string {
	text := ""
	for _, id := range n.replica.Status().Configuration.Voters {
		if s := n.spaceOf(id); s.Free > 0 && !d.fits(s) {
			text += fmt.Sprintf(", node %d has %s free and reserves %s (limit disk.reserve)", id, sizeText(s.Free), sizeText(s.Reserve))
		}
	}
	return text
}

// checkMembersSpace returns an error if a member reports too little disk space for a new file of this size.
func (n *Node) checkMembersSpace(size uint64) *fault.Error {
	n.checkDisk()
	for _, m := range n.Members() {
		if s := n.spaceOf(m.ID); s.Free > 0 && s.Free < size+s.Reserve {
			return &fault.Error{Class: sqlpb.Class_CLASS_DISK_FULL, Code: fault.CodeFull, Extended: fault.CodeFull, Unchanged: true, Message: fmt.Sprintf(
				fault.FullText+"the file has %s, but node %d has %s free and reserves %s (limit disk.reserve); free space on its disk, or remove the node",
				sizeText(size), m.ID, sizeText(s.Free), sizeText(s.Reserve))}
		}
	}
	return nil
}

// diskFull returns the error of a request that failed because of full disks.
func (n *Node) diskFull(why string) *fault.Error {
	return n.diskFullError(why + n.fullVoters(demand{}))
}

// diskFullError returns the error of a request that was not executed because too few voters have disk space. The session
// repeats the request for a moment, because another voter may become the leader, or deleted rows may leave some space.
func (n *Node) diskFullError(why string) *fault.Error {
	return &fault.Error{Class: sqlpb.Class_CLASS_DISK_FULL, Retry: sqlpb.Retry_RETRY_SAME, Code: fault.CodeFull, Extended: fault.CodeFull, Unchanged: true,
		Message: fault.FullText + why + "; delete rows, drop tables, or free space on the disks"}
}

// lacksSpace reports whether a full disk caused an error of this node. SQLite reports some of these errors differently, such
// as that it cannot create a file, or extend the index of its write-ahead log.
func (n *Node) lacksSpace(err error) bool {
	if err == nil || engine.Full(err) {
		return err != nil
	}
	free, _, unknown := n.diskSpace()
	return unknown == nil && free < deleteBytes
}

// starved reports whether there is no leader because the disks of voters are full, so that they cannot apply entries. It
// ignores voters that are unreachable.
func (n *Node) starved() bool {
	if n.lacksSpace(n.replica.ApplyErr()) || n.lacksSpace(n.replica.RoomErr()) {
		return true
	}
	reached, starving, voters := 0, 0, n.replica.Status().Configuration.Voters
	for _, id := range voters {
		if s := n.spaceOf(id); s.Free > 0 {
			reached++
			if s.Free < deleteBytes {
				starving++
			}
		}
	}
	return reached > len(voters)/2 && reached-starving <= len(voters)/2
}

// outOfSpace reports whether this node has no space and another voter has some. Then the other one should lead.
func (n *Node) outOfSpace() bool {
	return n.space.isFull() && slices.ContainsFunc(n.replica.Status().Configuration.Voters, func(id raft.ID) bool {
		return id != n.self.Node && n.spaceOf(id).Room > 0
	})
}

// watchSpace checks the disk until the node closes, and truncates the database file after a VACUUM. While the node has little
// space, it returns the pages of deleted rows to the file system.
func (n *Node) watchSpace(ctx context.Context) {
	var v vacuumer
	for {
		rest := transport.UntilNext(spaceInterval)
		now := n.checkDisk()
		n.updateFitness()
		if err := n.keepBallast(now.Free); err != nil {
			n.log.Debug("cannot create the ballast", "node", n.self.Node, "err", err)
		}
		if short(now) {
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
