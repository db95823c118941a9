package disk

import (
	"context"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/task"
)

const (
	// yieldTime is how long the log has its least sizes after a Release. If it has not shrunk by then, for example
	// during a long write, it spares nothing for as long again, so that the later holders are asked.
	yieldTime = 10 * time.Second
	// compactionWait is how long after a Release requests wait for the compaction, which runs every second.
	compactionWait = 4 * time.Second
)

// ExtraLog is the files.Holder of the log beyond LogPolicy.Least. It releases all of that at once, because the newer
// entries are useless to an absent member without the oldest.
type ExtraLog struct {
	life  context.Context
	bytes func() int64
	asked chan struct{}

	mu       sync.Mutex // guards released
	released time.Time
}

// NewExtraLog returns the holder of a node that runs until life ends. bytes is replica.Replica.ExtraLogBytes.
func NewExtraLog(life context.Context, bytes func() int64) *ExtraLog {
	return &ExtraLog{life: life, bytes: bytes, asked: make(chan struct{}, 1)}
}

func (x *ExtraLog) sinceRelease() time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	return time.Since(x.released)
}

// IsYielding reports whether the log must have its least sizes.
func (x *ExtraLog) IsYielding() bool { return x.sinceRelease() < yieldTime }

// Asked returns a channel that holds a signal when IsYielding has become true.
func (x *ExtraLog) Asked() <-chan struct{} { return x.asked }

// Spare implements files.Holder.
func (x *ExtraLog) Spare() int64 {
	if since := x.sinceRelease(); since >= yieldTime && since < 2*yieldTime {
		return 0
	}
	return x.bytes()
}

// Release implements files.Holder.
func (x *ExtraLog) Release(int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if time.Since(x.released) >= yieldTime {
		x.released = time.Now()
		model.Notify(x.asked)
	}
}

// Await waits for the compaction after a Release, and reports whether the log is yielding.
func (x *ExtraLog) Await() bool {
	for x.sinceRelease() < compactionWait && x.bytes() > 0 {
		if !task.Sleep(x.life, reportPoll) {
			return false
		}
	}
	return x.IsYielding()
}
