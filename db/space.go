package db

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

const (
	// spaceInterval is the time between two checks of the disk, which other programs may fill. A node also checks it after
	// it has written spaceStep bytes, and after each commit while it has little space.
	spaceInterval = time.Second
	spaceStep     = 1 << 20
)

// spaceLevel tells how much free space a node has.
type spaceLevel int

const (
	enoughSpace spaceLevel = iota
	// littleSpace is less than twice the reserve. The node then returns unused pages to the file system.
	littleSpace
	// NoSpace is nothing besides the reserve.
	noSpace
)

// levelMessages are logged when a node reaches a level.
var levelMessages = map[spaceLevel]string{
	enoughSpace: "the disk has enough space again",
	littleSpace: "the disk has little space",
	noSpace:     "disk full: only deletions and administration may use the reserve",
}

// levelOf returns the level of a node whose previous level is known. A node leaves a level only when it has a quarter of
// the reserve more than required, so that the level does not change with each write.
func levelOf(s wire.Space, previous spaceLevel) spaceLevel {
	margin := func(level spaceLevel) uint64 {
		if previous >= level {
			return s.Reserve / 4
		}
		return 0
	}
	switch {
	case s.Room <= margin(noSpace):
		return noSpace
	case s.Free < 2*s.Reserve+margin(littleSpace):
		return littleSpace
	}
	return enoughSpace
}

// space is the free space on the disks of the members, as far as this node knows.
type space struct {
	// largest is the size of the largest recent commit in bytes. It decreases with each smaller commit.
	largest atomic.Int64
	// written and checked are the values of engine.Written at the newest commit, and at the newest check after a commit.
	// Only the applier uses them.
	written, checked int64

	checking sync.Mutex // held during a check of the disk
	mu       sync.Mutex // guards the fields below
	own      wire.Space
	level    spaceLevel
	peers    map[raft.ID]wire.Space // the newest reports
	// unused is the newest known value of engine.Unused.
	unused int64
	// published is the room that this node has reported to the peers, and publishedWritten the value of engine.Written then.
	published        uint64
	publishedWritten int64
	// commits are the newest commits, in order. They show how much a member still has to write.
	commits []commit
	// failed is the error of the newest check, or nil.
	failed error
}

// commit is the last entry of a batch, and the value of engine.Written after it.
type commit struct {
	index   raft.Index
	written int64
}

const (
	// maxCommits bounds space.commits. When there are more, the older half is removed.
	maxCommits = 1024
	// commitStep is the number of written bytes between two of them.
	commitStep = 256 << 10
)

// noteCommit adds a commit if much was written since the previous one. The caller holds mu.
func (s *space) noteCommit(c commit) {
	if last := len(s.commits) - 1; last >= 0 && c.written-s.commits[last].written < commitStep {
		return
	}
	if len(s.commits) == maxCommits {
		s.commits = append(s.commits[:0], s.commits[maxCommits/2:]...)
	}
	s.commits = append(s.commits, c)
}

// backlog returns how much disk space a member needs for the entries after applied that this node has applied. Each changed
// page is written to SQLite's write-ahead log and to the database file. The result is too small for a member that is so far
// behind that the commits do not reach back. The caller holds mu.
func (s *space) backlog(applied raft.Index) uint64 {
	if len(s.commits) == 0 {
		return 0
	}
	next, _ := slices.BinarySearchFunc(s.commits, applied+1, func(c commit, i raft.Index) int { return cmp.Compare(c.index, i) })
	return pageCopies * uint64(s.commits[len(s.commits)-1].written-s.commits[max(next-1, 0)].written)
}

// after returns the space that remains when bytes more are used.
func after(s wire.Space, bytes uint64) wire.Space {
	s.Free = max(1, s.Free-min(s.Free, bytes)) // 0 is the space of a member that is not connected
	s.Room -= min(s.Room, bytes)
	return s
}

// unknownSpace is reported by a node that cannot determine its free space. It prevents no write.
var unknownSpace = wire.Space{Free: math.MaxInt64, Room: math.MaxInt64}

// setPeer stores the space that a peer reports.
func (s *space) setPeer(peer raft.ID, heard wire.Space) {
	if heard == (wire.Space{}) {
		heard = unknownSpace
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers == nil {
		s.peers = make(map[raft.ID]wire.Space)
	}
	s.peers[peer] = heard
}

// set stores this node's space. publish reports whether to report the change to the peers, and levelChanged whether the
// level has changed.
//
// The peers subtract from the room what this node had not applied at its newest report. Therefore a node reports again after
// it has written much, also if its room has not changed.
func (s *space) set(now wire.Space, written int64) (publish, levelChanged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	level := levelOf(now, s.level)
	levelChanged = level != s.level
	s.own, s.level = now, level
	moved := max(now.Room, s.published) - min(now.Room, s.published)
	moved = max(moved, pageCopies*uint64(written-s.publishedWritten))
	if !levelChanged && moved <= s.published/8 {
		return false, false
	}
	s.published, s.publishedWritten = now.Room, written
	return true, levelChanged
}

// isFull reports whether this node has no space besides the reserve.
func (s *space) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.level == noSpace
}

// short reports whether a node has little space.
func short(s wire.Space) bool { return s.Free < 2*s.Reserve }

// spaceOf returns the space that a member will have after it has applied all entries that this node has applied. It is zero
// if the member is not connected.
func (n *Node) spaceOf(id raft.ID) wire.Space {
	s := &n.space
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == n.self.Node {
		return s.own
	}
	if !n.endpoint.Connected(id) {
		return wire.Space{}
	}
	if heard, known := s.peers[id]; known {
		return after(heard, s.backlog(raft.Index(heard.Applied)))
	}
	return unknownSpace // the first report is on the way
}

// diskSpace returns the free space and the size of the disk of the data directory.
func (n *Node) diskSpace() (free, size int64, err error) {
	if n.config.DiskSpace != nil {
		return n.config.DiskSpace()
	}
	free, size, err = engine.DiskSpace(n.dir.Path)
	for _, part := range []string{"db", "wal"} { // they may be links to other disks
		f, s, failed := engine.DiskSpace(n.dir.File(part))
		if errors.Is(failed, fs.ErrNotExist) {
			continue // the node is new
		}
		free, size, err = min(free, f), min(size, s), errors.Join(err, failed)
	}
	return free, size, err
}

// checkDisk updates the space of this node, and reports changes to the peers and in the log.
func (n *Node) checkDisk() wire.Space {
	s := &n.space
	s.checking.Lock()
	defer s.checking.Unlock()
	now := unknownSpace
	applied, written := n.engine.Applied(), n.engine.Written() // before the space that these entries have used
	free, _, err := n.diskSpace()
	if err == nil {
		now = n.spaceWith(free)
		now.Applied = uint64(applied)
	} else if s.failed == nil {
		n.log.Warn("the free disk space is unknown", "node", n.self.Node, "err", err)
	}
	s.failed = err
	publish, levelChanged := s.set(now, written)
	if publish {
		n.endpoint.TellSpace()
	}
	if levelChanged {
		severity := slog.LevelWarn
		if s.level == enoughSpace {
			severity = slog.LevelInfo
		}
		n.log.Log(n.life.Context(), severity, levelMessages[s.level], "node", n.self.Node, "free", now.Free, "reserve", now.Reserve)
		n.updateFitness()
	}
	return now
}

// spaceWith returns the space of this node, whose disk has free bytes. The database file still has to grow for pages in
// SQLite's write-ahead log, which are therefore not free.
//
// Unused pages of the database file are room for rows while the node has little space, and while half of the reserve is free:
// the write-ahead log needs free space even if the database file does not grow.
func (n *Node) spaceWith(free int64) wire.Space {
	if unused, ok := n.engine.Unused(); ok {
		n.space.unused = unused
	}
	free += min(0, n.space.unused)
	s := wire.Space{Free: uint64(max(free, 1)), Reserve: uint64(n.config.DiskReserve)}
	room := free - n.config.DiskReserve
	if short(s) && s.Free >= s.Reserve/2 {
		room += max(0, n.space.unused)
	}
	s.Room = uint64(max(0, room))
	return s
}

// noteApplied checks the disk if the applied entries may have changed its free space. The applier calls it after each
// batch.
func (n *Node) noteApplied(index raft.Index) {
	if !task.IsClosed(n.opened) {
		return
	}
	s := &n.space
	written := n.engine.Written()
	size := written - s.written
	s.written = written
	s.largest.Store(max(size, s.largest.Load()-s.largest.Load()/64))
	if written-s.checked >= spaceStep || short(n.spaceOf(n.self.Node)) {
		s.checked = written
		s.mu.Lock()
		s.noteCommit(commit{index, written})
		s.mu.Unlock()
		n.checkDisk()
	}
}

// spaceText returns a warning if this node has little disk space, or an empty string.
func (n *Node) spaceText() string {
	n.space.mu.Lock()
	defer n.space.mu.Unlock()
	s := n.space.own
	switch n.space.level {
	case noSpace:
		return fmt.Sprintf("disk full: %s are free, of which %s are reserved (limit disk.reserve) for deletions and administration",
			sizeText(s.Free), sizeText(s.Reserve))
	case littleSpace:
		return fmt.Sprintf("the disk has little space: %s are free, and writes fail when only the reserve of %s is left (limit disk.reserve)",
			sizeText(s.Free), sizeText(s.Reserve))
	}
	return ""
}

// sizeText returns a size in a readable unit.
func sizeText(bytes uint64) string {
	if bytes < 10<<30 {
		return fmt.Sprintf("%d MiB", bytes>>20)
	}
	return fmt.Sprintf("%d GiB", bytes>>30)
}
