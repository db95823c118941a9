package disk

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// catchUpMemory is how long a peer still counts as catching up after it was last seen to do so. The leader's status
// shows no snapshot for a moment between two transfers, and between the peer's acknowledgement and the end of the
// transfer. If the limit of the log fell then, the entries that the peer is about to need would be lost.
const catchUpMemory = 30 * time.Second

// CatchUps follows the peers of a leader from their first snapshot until they have caught up with the log. The zero
// value is ready for use, and the methods may be called concurrently.
type CatchUps struct {
	mu sync.Mutex // guards the fields below
	// seen is the last time at which a peer was catching up.
	seen    time.Time
	repeats []Repeat
	// excused counts the snapshots that each peer had installed before its last absence. The leader may drop the
	// entries of an absent peer in any case, so the limit is not to blame for its next snapshot.
	excused map[raft.ID]int
}

// Repeat describes a peer that has installed a snapshot and needed another, because the log did not continue it.
type Repeat struct {
	Peer raft.ID
	// Snapshots is the number of its snapshots, including one that it is receiving.
	Snapshots int
	// Limit is the limit of the log when the newest of them began.
	Limit int64
}

// Observe records the peers of this node, which has none unless it leads, and the present limit of its log. It returns
// the repeats that are new.
func (c *CatchUps) Observe(now time.Time, peers []raft.PeerStatus, limit int64) (begun []Repeat) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var repeats []Repeat
	excused := make(map[raft.ID]int)
	for _, p := range peers {
		isReceiving := p.State == "snapshot"
		excused[p.ID] = min(c.excused[p.ID], p.Snapshots)
		if !isReceiving && time.Duration(p.SinceAck)*replica.Tick >= catchUpMemory {
			excused[p.ID] = p.Snapshots
		}
		installed := p.Snapshots - excused[p.ID]
		snapshots := installed
		if isReceiving {
			snapshots++
		}
		if isReceiving || (p.Alive && p.Snapshots > 0) {
			c.seen = now
		}
		known := slices.IndexFunc(c.repeats, func(r Repeat) bool { return r.Peer == p.ID })
		switch {
		case installed == 0: // it has caught up, or receives its first snapshot
		case known >= 0 && c.repeats[known].Snapshots >= snapshots:
			repeats = append(repeats, c.repeats[known])
		case snapshots > 1:
			repeat := Repeat{Peer: p.ID, Snapshots: snapshots, Limit: limit}
			repeats = append(repeats, repeat)
			begun = append(begun, repeat)
		}
	}
	c.repeats = repeats
	c.excused = excused
	return begun
}

// IsAny reports whether a peer receives a snapshot, or needs the entries after one.
func (c *CatchUps) IsAny(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Sub(c.seen) < catchUpMemory
}

// Repeats returns the peers that have needed more than one snapshot, and have not caught up since.
func (c *CatchUps) Repeats() []Repeat {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.repeats)
}

// Warning returns what the leader tells the operator about the peer with this name.
func (r Repeat) Warning(name string) (text, remedy string) {
	// The size is rounded up, because a flag below the limit that the leader has chosen would shorten the log.
	size := fmt.Sprintf("%dMiB", (r.Limit+1<<20-1)>>20)
	text = fmt.Sprintf("its log of at most %s was too small for %s to catch up, which has needed %d snapshots so far",
		size, name, r.Snapshots)
	remedy = fmt.Sprintf("slow the writers until %s is ready, or restart a voter with a --log-max-bytes well above "+
		"%s if its disk has that much free space, and make it lead with `rsqld transfer`", name, size)
	return text, remedy
}
