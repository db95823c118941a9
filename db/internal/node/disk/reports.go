package disk

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

const (
	// SpaceInterval is the time between two checks of the disk, which other programs may fill. A node also checks it after
	// it has written spaceStep bytes, and after each commit while it has little space.
	SpaceInterval = time.Second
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

// marginShare divides the reserve to give the space beyond it that a node needs to leave a level.
const marginShare = 4

// levelOf returns the level of a node whose previous level is known. A node leaves a level only when it has a quarter of
// the reserve more than required, so that the level does not change with each write.
func levelOf(s wire.Space, previous spaceLevel) spaceLevel {
	margin := func(level spaceLevel) uint64 {
		if previous >= level {
			return s.Reserve / marginShare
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

// Reports is the free space on the disks of the members, as far as this node knows.
type Reports struct {
	// largest is the size of the largest recent commit in bytes. It decreases with each smaller commit.
	largest atomic.Int64
	// written and checked are the values of engine.Written at the newest commit, and at the newest check after a commit.
	// Only the applier uses them.
	written, checked int64

	checking sync.Mutex // held during a check of the disk, and guards unused
	unused   unusedPages

	mu    sync.Mutex // guards the fields below
	own   wire.Space
	level spaceLevel
	peers map[raft.ID]wire.Space // the newest reports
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
	// maxCommits bounds Reports.commits. When there are more, the older half is removed.
	maxCommits = 1024
	// commitStep is the number of written bytes between two of them.
	commitStep = 256 << 10
)

// noteCommit adds a commit if much was written since the previous one. The caller holds mu.
func (s *Reports) noteCommit(c commit) {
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
func (s *Reports) backlog(applied raft.Index) uint64 {
	if len(s.commits) == 0 {
		return 0
	}
	next, _ := slices.BinarySearchFunc(s.commits, applied+1, func(c commit, i raft.Index) int { return cmp.Compare(c.index, i) })
	return pageCopies * uint64(s.commits[len(s.commits)-1].written-s.commits[max(next-1, 0)].written)
}

// afterUsing returns the space that remains when bytes more are used.
func afterUsing(s wire.Space, bytes uint64) wire.Space {
	s.Free = max(1, s.Free-min(s.Free, bytes)) // 0 is the space of a member that is not connected
	s.Room -= min(s.Room, bytes)
	return s
}

// UnknownSpace is reported by a node that cannot determine its free space. It prevents no write.
var UnknownSpace = wire.Space{Free: math.MaxInt64, Room: math.MaxInt64}

// SetPeer stores the space that a peer reports.
func (s *Reports) SetPeer(peer raft.ID, heard wire.Space) {
	if heard == (wire.Space{}) {
		heard = UnknownSpace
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
func (s *Reports) set(now wire.Space, written int64) (publish, levelChanged bool) {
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

// Local returns the space of this node at its newest check.
func (s *Reports) Local() wire.Space {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own
}

// IsFull reports whether this node has no space besides the reserve.
func (s *Reports) IsFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.level == noSpace
}

// IsShort reports whether a node has little space.
func IsShort(s wire.Space) bool { return s.Free < 2*s.Reserve }
