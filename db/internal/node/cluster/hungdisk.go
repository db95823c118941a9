package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// A node whose disk hangs still answers heartbeats and pings, so only the node itself can notice that. It then yields:
// it is not ready, it does not lead, and the leader tells waiting clients to leave it. But the voters may share a slow
// disk, and each new leader would then hang in turn. So the node first asks the voters about their disks, and with the
// same verb it tells them that it yields. A cluster with working disks sends nothing.

const (
	// hangTime is the time after which a read or a write of the log hangs, unless hangTimeouts election timeouts are longer.
	hangTime     = 1500 * time.Millisecond
	hangTimeouts = 5
	// bulkFactor multiplies that time for the writes and syncs of a database, which may have to wait for many pages.
	bulkFactor = 6
	// slowMemory is how long a voter reports that its disk has been slow.
	slowMemory = 30 * time.Second
	// The disk is observed at intervals of hangStep while an operation runs, and otherwise of idleStep.
	hangStep = 250 * time.Millisecond
	idleStep = time.Second
	// yieldTime is how long the message of a member that yields is valid.
	yieldTime = time.Second
)

// DiskRow is the answer to the verb disk. A disk is slow from half of the time after which it hangs.
type DiskRow struct {
	IsSlow  bool `column:"is_slow"`
	WasSlow bool `column:"was_slow"`
}

// hungDisks is what a node knows about its own disk, and those of the members.
type hungDisks struct {
	yields atomic.Bool

	mu     sync.Mutex // guards the fields below
	own    DiskRow
	slowAt time.Time
	// hang describes the operation of this node that hangs, or is empty.
	hang string
	// yieldedAt contains the time of the last message of each member that yields.
	yieldedAt map[raft.ID]time.Time
}

// stopwatch measures how long one kind of operation has waited at a position. It counts observations instead of reading
// the clock, so that a pause of the process does not count.
type stopwatch struct {
	last   engine.FileProgress
	waited time.Duration
}

func (s *stopwatch) observe(now engine.FileProgress) time.Duration {
	if s.waited += hangStep; !now.Waits || now != s.last {
		s.last, s.waited = now, 0
	}
	return s.waited
}

// WatchDisk observes the log and the databases until ctx ends. It calls changed when the result of Yields changes.
func (cl *Cluster) WatchDisk(ctx context.Context, logger *slog.Logger, changed func()) {
	var log, reads, bulk stopwatch
	for {
		status := cl.replica.Status()
		read, other := cl.databases.ObserveFiles()
		stored := engine.FileProgress{
			Position: int64(status.Stable), Waits: status.Stable < status.Last.Index && cl.replica.RoomErr() == nil,
		}
		what, waited := "a write of its log", log.observe(stored)
		if longest := max(reads.observe(read), bulk.observe(other)/bulkFactor); longest > waited {
			what, waited = "a database", longest
		}
		limit := max(hangTime, hangTimeouts*cl.replica.ElectionTimeout())
		cl.hung.note(what, waited, limit)
		// The voters are asked again although the answer no longer matters, because that renews the message.
		yields := waited >= limit && (shouldYield(cl.askDisks(ctx), waited >= bulkFactor*limit) || cl.Yields())
		if cl.hung.yields.Swap(yields) != yields {
			if changed(); yields {
				logger.Warn("the disk hangs: other nodes take over", "node", cl.self.Node, "waiting", what)
			} else {
				logger.Info("the disk answers again", "node", cl.self.Node)
			}
		}
		pause := transport.UntilNext(idleStep)
		if stored.Waits || read.Waits || other.Waits {
			pause = hangStep
		}
		if !task.Sleep(ctx, pause) {
			return
		}
	}
}

// note records the longest wait for the disk of this node.
func (h *hungDisks) note(what string, waited, limit time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.own.IsSlow = waited >= limit/2; h.own.IsSlow {
		h.slowAt = time.Now()
	}
	h.own.WasSlow, h.hang = time.Since(h.slowAt) < slowMemory, ""
	if waited >= limit {
		h.hang = fmt.Sprintf("its disk hangs: %s gets no answer", what)
	}
}

// shouldYield reports whether the other voters would serve better than a node whose disk hangs. At first, most of them
// must have had no slow operation lately. If the hang is long, one whose disk answers now is enough.
func shouldYield(others []DiskRow, isLong bool) bool {
	steady := 0
	for _, disk := range others {
		if isLong && !disk.IsSlow {
			return true
		}
		if !disk.WasSlow {
			steady++
		}
	}
	return 2*steady > len(others)
}

// askDisks returns the answers of the other voters that are connected. A voter that gives none, such as one before
// 0.8.0, may be slow.
func (cl *Cluster) askDisks(ctx context.Context) []DiskRow {
	ctx, cancel := context.WithTimeout(ctx, cl.AnswerTimeout(QueryTimeout))
	defer cancel()
	voters := cl.replica.Status().Configuration.Voters
	answers, asked := make(chan DiskRow, len(voters)), 0
	for _, id := range voters {
		if id == cl.self.Node || !cl.endpoint.Connected(id) {
			continue
		}
		asked++
		go func() {
			disk, failed := QueryOne[DiskRow](ctx, cl, id, "disk", strconv.FormatBool(cl.Yields()))
			disk.WasSlow = disk.WasSlow || failed != nil
			answers <- disk
		}()
	}
	disks := make([]DiskRow, asked)
	for i := range disks {
		disks[i] = <-answers
	}
	return disks
}

// AnswerDisk answers the verb disk of a member, which says whether it yields.
func (cl *Cluster) AnswerDisk(from raft.ID, yields bool) DiskRow {
	cl.hung.mu.Lock()
	defer cl.hung.mu.Unlock()
	if yields {
		cl.hung.yieldedAt[from] = time.Now()
	}
	return cl.hung.own
}

// HasYielded reports whether another member says that its clients should leave it.
func (cl *Cluster) HasYielded(id raft.ID) bool {
	limit := cl.AnswerTimeout(yieldTime)
	cl.hung.mu.Lock()
	defer cl.hung.mu.Unlock()
	return time.Since(cl.hung.yieldedAt[id]) < limit
}

// Yields reports whether the disk of this node hangs, and others can take over.
func (cl *Cluster) Yields() bool { return cl.hung.yields.Load() }

// DiskHang describes the operation of this node that hangs, or returns "".
func (cl *Cluster) DiskHang() string {
	cl.hung.mu.Lock()
	defer cl.hung.mu.Unlock()
	return cl.hung.hang
}
