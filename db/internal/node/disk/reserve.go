package disk

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A cluster with full disks must still delete rows, elect leaders and change its members. Each node therefore reserves a
// part of its disk (Config.DiskReserve). The leader proposes a write only if a majority of the voters has free space besides
// the reserve. Statements that only delete may use the reserve (policy.OnlyDeletes), and so may all
// commands that are not SQL.
//
// A write of a few bytes can change many pages. If the largest ordinary script (sql.light_bytes) might not fit, the leader
// therefore tries each script on an overlay first (package store), and then knows how much space it needs. It also
// knows how much space each voter needs for entries that it has not applied yet (Reports.backlog).
//
// Only the leader checks this, before it proposes a command. Replicas execute each entry of the log regardless of their free
// space, because they would diverge if each decided for itself.

const (
	// DeleteBytes must be free for a command that uses the reserve.
	DeleteBytes = 1 << 20
	// pageCopies is how often a changed page is on the disk: in SQLite's write-ahead log and in the database file.
	pageCopies = 2
	// writeCopies is how often the content of a write is on the disk. It is in the log too.
	writeCopies = pageCopies + 1
	// writesAhead is how many writes of the largest recent size must fit into the free space, besides the largest ordinary
	// script. If fewer fit, the leader executes one write at a time, so that it knows the free space before each.
	writesAhead = 64
)

// UsesReserve reports whether a command may use the reserve.
func UsesReserve(c *commandpb.Command) bool {
	switch c.Body.(type) {
	case *commandpb.Command_Script, *commandpb.Command_Transaction:
		return policy.OnlyDeletes(c)
	case *commandpb.Command_UploadPart:
		return false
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
		return s.Free >= d.bytes+DeleteBytes
	}
	return s.Room > d.bytes
}

// haveSpace reports whether this leader and a majority of the voters have the space for a write. The leader needs none for
// a write that may use the reserve.
func (m *Monitor) haveSpace(d demand) bool {
	c := m.replica.Status().Configuration
	majority := quorum.Joint[raft.ID]{Incoming: c.Voters, Outgoing: c.Outgoing}.Tally(func(id raft.ID) quorum.Answer {
		if d.fits(m.SpaceOf(id)) {
			return quorum.Granted
		}
		return quorum.Refused
	})
	return majority == quorum.Won && (d.reserve || d.fits(m.SpaceOf(m.self.Node)))
}

// HaveSpaceAhead reports whether many writes fit, so that they may run at the same time. bytes is the space that this needs.
func (m *Monitor) HaveSpaceAhead() (bytes uint64, enough bool) {
	bytes = writesAhead*uint64(m.space.largest.Load()) + m.OrdinaryNeed()
	return bytes, m.haveSpace(demand{bytes: bytes})
}

// OrdinaryNeed returns the space for the pages of the largest ordinary script.
func (m *Monitor) OrdinaryNeed() uint64 { return pageCopies * m.databases.Default().LightBytes() }

// WriteBytes returns the space for an entry of a size, whose pages need so many bytes.
func WriteBytes(entry int, need uint64) uint64 { return writeCopies*uint64(entry) + need }

// Fits reports whether a member has the space for a write.
func Fits(s wire.Space, bytes uint64, usesReserve bool) bool {
	return demand{bytes, usesReserve}.fits(s)
}

// Tightest returns the space for deletions on the fullest member among those that have at least so many bytes for them.
// It is 0 if there is no such member.
func (m *Monitor) Tightest(least uint64) (bytes uint64) {
	for _, id := range m.replica.Status().Configuration.Members() {
		if s := m.SpaceOf(id); Fits(s, least, true) && (bytes == 0 || s.Free-DeleteBytes < bytes) {
			bytes = s.Free - DeleteBytes
		}
	}
	return bytes
}

// CheckSpace returns an error if too few voters have disk space for a command that writes about so many bytes. reserved
// reports whether the command uses the reserve.
func (m *Monitor) CheckSpace(c *commandpb.Command, bytes uint64) (reserved bool, failed *fault.Error) {
	d := demand{bytes: bytes}
	if m.haveSpace(d) && m.replica.RoomErr() == nil {
		return false, nil
	}
	m.Check() // there may be more space by now
	d.reserve = UsesReserve(c)
	full := m.fullVoters(d)
	if full == "" || m.haveSpace(d) { // without a full voter, too few are reachable: the proposal reports that
		return d.reserve, nil
	}
	failed = m.refusal("too few voters have space for a write" + full)
	failed.NoSpace = true
	return d.reserve, failed
}

// fullVoters lists the connected voters without space for a write, for an error.
func (m *Monitor) fullVoters(d demand) string {
	text := ""
	for _, id := range m.replica.Status().Configuration.Voters {
		if s := m.SpaceOf(id); s.Free > 0 && !d.fits(s) {
			text += "; " + m.describe(id, s)
		}
	}
	return text
}

// FullError returns the error of a request that failed because of full disks.
func (m *Monitor) FullError(why string) *fault.Error {
	return m.refusal(why + m.fullVoters(demand{}))
}

// refusal returns the error of a request that was not executed because too few voters have disk space. The session
// repeats the request for a moment, because another voter may become the leader, or deleted rows may leave some space.
func (m *Monitor) refusal(why string) *fault.Error {
	remedy := "delete rows, drop tables, or free space on the disks"
	if !m.haveSpace(demand{reserve: true}) {
		remedy = "even deleting needs some space, so free space on the disks"
	}
	return &fault.Error{Class: sqlpb.Class_CLASS_DISK_FULL, Retry: sqlpb.Retry_RETRY_SAME, Code: fault.CodeFull, Extended: fault.CodeFull, Unchanged: true,
		Message: fault.FullText + why + "; " + remedy}
}

// Starved reports whether there is no leader because the disks of voters are full, so that they cannot apply entries. It
// ignores voters that are unreachable.
func (m *Monitor) Starved() bool {
	if m.volume.LacksSpace(m.replica.ApplyErr()) || m.volume.LacksSpace(m.replica.RoomErr()) {
		return true
	}
	reached, starving, voters := 0, 0, m.replica.Status().Configuration.Voters
	for _, id := range voters {
		if s := m.SpaceOf(id); s.Free > 0 {
			reached++
			if s.Free < DeleteBytes {
				starving++
			}
		}
	}
	return reached > len(voters)/2 && reached-starving <= len(voters)/2
}

// OutOfSpace reports whether this node has no space and another voter has some. Then the other one should lead.
func (m *Monitor) OutOfSpace() bool {
	return m.space.IsFull() && slices.ContainsFunc(m.replica.Status().Configuration.Voters, func(id raft.ID) bool {
		return id != m.self.Node && m.SpaceOf(id).Room > 0
	})
}
