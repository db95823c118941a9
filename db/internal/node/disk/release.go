package disk

import (
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

// Released describes the disk of a member that was asked to release space. It is the row of the verb release.
type Released struct {
	// Free, Reserve, Room and Applied are those of wire.Space.
	Free    uint64 `column:"free"`
	Reserve uint64 `column:"reserve"`
	Room    uint64 `column:"room"`
	Applied uint64 `column:"applied"`
	// WasDelayed reports that space has recently become free too late for the write that has asked for it.
	WasDelayed bool `column:"delayed"`
	// Usage lists what takes the space.
	Usage string `column:"usage"`
}

// Purpose is what a request needs space for, and the second argument of the verb release.
type Purpose string

// The change feeds give way only for a write.
const (
	ForWrite Purpose = "write"
	ForFile  Purpose = "file"
)

// Release makes so many bytes of this node's disk free, if its holders can spare enough.
func (m *Monitor) Release(free int64, p Purpose) Released {
	keeps := files.ExceptFeeds
	if p == ForWrite {
		keeps = files.AllHolders
	}
	wasDelayed := m.volume.Provide(&engine.DiskOf(m.databases).Holders, keeps, free+m.databases.Owed())
	s := m.Check()
	return Released{s.Free, s.Reserve, s.Room, s.Applied, wasDelayed, m.volume.Usage()}
}

// NoteReleased stores the answer of a peer.
func (m *Monitor) NoteReleased(peer raft.ID, r Released) {
	m.space.SetPeer(peer, wire.Space{Free: r.Free, Reserve: r.Reserve, Room: r.Room, Applied: r.Applied})
	m.usages.Store(peer, r.Usage)
}

// Lacks contains the free bytes that some members need.
type Lacks map[raft.ID]uint64

// LacksForWrite returns the connected voters without space for a command that writes so many bytes.
func (m *Monitor) LacksForWrite(c *commandpb.Command, bytes uint64) Lacks {
	d := demand{bytes, UsesReserve(c)}
	return m.lacks(func(s wire.Space) (uint64, bool) {
		if d.reserve {
			return bytes + DeleteBytes, !d.fits(s)
		}
		return bytes + s.Reserve + 1, !d.fits(s)
	})
}

// LacksForFile returns the connected voters without space for a new file.
func (m *Monitor) LacksForFile(size uint64) Lacks {
	return m.lacks(func(s wire.Space) (uint64, bool) { return size + s.Reserve, s.Free < size+s.Reserve })
}

// NoLacks returns all connected voters, without a need.
func (m *Monitor) NoLacks() Lacks {
	return m.lacks(func(wire.Space) (uint64, bool) { return 0, true })
}

func (m *Monitor) lacks(need func(wire.Space) (free uint64, isLacking bool)) Lacks {
	lacks := make(Lacks)
	for _, id := range m.replica.Status().Configuration.Voters {
		s := m.SpaceOf(id)
		if free, isLacking := need(s); isLacking && s.Free > 0 {
			lacks[id] = free
		}
	}
	return lacks
}

// KeepReserve releases space if this node is full or about to be: it would not be ready, and deletions might not fit.
// The lack must last, because the next checkpoint may end it. One goroutine calls it with each result of Check.
func (m *Monitor) KeepReserve(s wire.Space) {
	margin := s.Reserve / marginShare
	switch {
	case s.Room > margin:
		m.lackingSince = time.Time{}
	case m.lackingSince.IsZero():
		m.lackingSince = time.Now()
	case time.Since(m.lackingSince) > SpaceInterval/2:
		keeps := files.ExceptFeeds // a sort or a backup may come close to the reserve, and then ends
		if m.isFull() && time.Since(m.lackingSince) > 3*SpaceInterval/2 {
			keeps = files.AllHolders
		}
		engine.DiskOf(m.databases).Holders.Refill(keeps, func() int64 {
			return m.volume.missing(int64(s.Reserve+margin) + 1 + m.databases.Owed())
		})
	}
}

// isFull reports whether this node has reached its reserve, and has not regained the margin.
func (m *Monitor) isFull() bool {
	m.space.checking.Lock()
	defer m.space.checking.Unlock()
	return m.space.level == noSpace
}

// describe describes the full disk of a member for an error.
func (m *Monitor) describe(id raft.ID, s wire.Space) string {
	text := fmt.Sprintf("node %d has %s free and reserves %s (limit disk.reserve)",
		id, SizeText(s.Free), SizeText(s.Reserve))
	usage, isKnown := m.usages.Load(id)
	if id == m.self.Node {
		usage, isKnown = m.volume.Usage(), true
	}
	if isKnown {
		text += fmt.Sprintf(" beside %s", usage)
	}
	return text
}
