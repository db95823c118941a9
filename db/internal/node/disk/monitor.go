package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
)

// Config contains what a Monitor depends on.
type Config struct {
	Endpoint      *transport.Endpoint
	Databases     *engine.Set
	Log           *slog.Logger
	Replica       *replica.Replica
	Self          datadir.Node
	Space         *Reports
	UpdateFitness func()
	Volume        *Volume

	// The options are those of db.Config.
	DiskReserve int64
}

// Monitor checks the disk of this node, and decides whether the voters have space for a write.
type Monitor struct {
	endpoint      *transport.Endpoint
	databases     *engine.Set
	log           *slog.Logger
	replica       *replica.Replica
	self          datadir.Node
	space         *Reports
	updateFitness func()
	volume        *Volume

	diskReserve int64

	// lackingSince is when KeepReserve has first found too little space, or zero.
	lackingSince time.Time
	// usages contains the newest Released.Usage of each peer, by its ID.
	usages sync.Map
}

// New returns a Monitor. It starts no goroutine.
func New(c Config) *Monitor {
	engine.DiskOf(c.Databases).SetUsage(c.Volume.Usage)
	return &Monitor{
		databases: c.Databases, endpoint: c.Endpoint, log: c.Log, replica: c.Replica, self: c.Self, space: c.Space,
		updateFitness: c.UpdateFitness, volume: c.Volume, diskReserve: c.DiskReserve,
	}
}

// SpaceOf returns the space that a member will have after it has applied all entries that this node has applied. It is zero
// if the member is not connected.
func (m *Monitor) SpaceOf(id raft.ID) wire.Space {
	s := m.space
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == m.self.Node {
		return s.own
	}
	if !m.endpoint.Connected(id) {
		return wire.Space{}
	}
	if heard, known := s.peers[id]; known {
		return afterUsing(heard, s.backlog(raft.Index(heard.Applied)))
	}
	return UnknownSpace // the first report is on the way
}

// Check updates the space of this node, and reports changes to the peers and in the log.
func (m *Monitor) Check() wire.Space {
	s := m.space
	s.checking.Lock()
	defer s.checking.Unlock()
	now := UnknownSpace
	applied, written := m.databases.Applied(), m.databases.Written() // before the space that these entries have used
	owed := m.databases.Owed()
	free, _, err := m.volume.Space()
	if err == nil && free == files.Unmeasured {
		err = errors.New("the file system reports no size")
	}
	if err == nil {
		now = m.spaceWith(free - owed)
		now.Applied = uint64(applied)
	} else if s.failed == nil {
		m.log.Warn("the free disk space is unknown", "node", m.self.Node, "err", err)
	}
	s.failed = err
	publish, levelChanged := s.set(now, written)
	if publish {
		m.endpoint.TellSpace()
	}
	if levelChanged {
		severity := slog.LevelWarn
		if s.level == enoughSpace {
			severity = slog.LevelInfo
		}
		m.log.Log(context.Background(), severity, levelMessages[s.level], "node", m.self.Node, "free", now.Free, "reserve", now.Reserve)
		m.updateFitness()
	}
	return now
}

// spaceWith returns the space of this node, whose disk has free bytes after all checkpoints.
//
// Unused pages of the database files are room for rows while the node has little space, and while half of the reserve is free:
// a write-ahead log needs free space even if its database file does not grow.
func (m *Monitor) spaceWith(free int64) wire.Space {
	s := wire.Space{Free: uint64(max(free, 1)), Reserve: uint64(m.diskReserve)}
	room := free - m.diskReserve
	if IsShort(s) && s.Free >= s.Reserve/2 {
		room += m.space.unused.measure(m.databases.Awake())
	} else {
		m.space.unused = nil
	}
	s.Room = uint64(max(0, room))
	return s
}

// NoteApplied checks the disk if the applied entries may have changed its free space. The applier calls it after each
// batch.
func (m *Monitor) NoteApplied(index raft.Index) {
	s := m.space
	written := m.databases.Written()
	size := written - s.written
	s.written = written
	s.largest.Store(max(size, s.largest.Load()-s.largest.Load()/64))
	if written-s.checked >= spaceStep || IsShort(m.SpaceOf(m.self.Node)) {
		s.checked = written
		s.mu.Lock()
		s.noteCommit(commit{index, written})
		s.mu.Unlock()
		m.Check()
	}
}

// Warning returns a warning if this node has little disk space, or an empty string.
func (m *Monitor) Warning() string {
	m.space.mu.Lock()
	defer m.space.mu.Unlock()
	s := m.space.own
	switch m.space.level {
	case noSpace:
		return fmt.Sprintf("disk full: %s are free, of which %s are reserved (limit disk.reserve) for deletions and administration",
			SizeText(s.Free), SizeText(s.Reserve))
	case littleSpace:
		return fmt.Sprintf("the disk has little space: %s are free, and writes fail when only the reserve of %s is left (limit disk.reserve)",
			SizeText(s.Free), SizeText(s.Reserve))
	}
	return ""
}

// FreeText returns the free disk space of a member as text, or "" if it is unknown.
func (m *Monitor) FreeText(id raft.ID) string {
	if s := m.SpaceOf(id); s.Free > 0 && s != UnknownSpace {
		return SizeText(s.Free)
	}
	return ""
}

// SizeText returns a size in a readable unit.
func SizeText(bytes uint64) string {
	if bytes < 10<<30 {
		return fmt.Sprintf("%d MiB", bytes>>20)
	}
	return fmt.Sprintf("%d GiB", bytes>>30)
}
