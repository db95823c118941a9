package cli

import (
	"cmp"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/rsqld/rsqld/db/memory"
)

// leastProcessors is the minimum value of GOMAXPROCS for a node. A goroutine in fdatasync keeps its processor until the
// runtime takes it back, so a node with two processors often has none left for other goroutines. On two cores, four
// processors increased the throughput of 64 writers by a factor of 1.8.
const leastProcessors = 4

// tuneScheduler adapts Go's scheduler to a machine with fewer than leastProcessors cores, unless the user has set GOMAXPROCS.
func tuneScheduler() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < leastProcessors {
		runtime.GOMAXPROCS(leastProcessors)
		raiseTimerSlack()
	}
}

const (
	// busyPercent is how much the heap grows between two collections while a node is busy. Its heap is small, so the default of
	// 100 % would cause many collections a second. With 400 %, writes are 1.1 times as fast. An idle node needs less memory with
	// 50 %.
	idlePercent, busyPercent = 50, 400
	// busyInterval and idleInterval are the intervals between two collections below and above which a node counts as busy or
	// idle.
	busyInterval, idleInterval = time.Second, 10 * time.Second
)

// adaptCollector adapts the garbage collector to the load, unless the user has set GOGC. Close to the memory limit the
// runtime collects earlier. A node calls it when it has started, and returns the memory that it no longer needs.
func adaptCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	percent, last := idlePercent, time.Now()
	debug.SetGCPercent(percent)
	debug.FreeOSMemory()
	var collected func(*[64]byte)
	collected = func(sentinel *[64]byte) { // runs after each collection
		now := time.Now()
		if next := collectorPercent(percent, now.Sub(last)); next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
		last = now
		runtime.SetFinalizer(sentinel, collected)
	}
	runtime.SetFinalizer(new([64]byte), collected)
}

// collectorPercent returns the next value of GOGC from the current one and the time between the last two collections.
func collectorPercent(current int, interval time.Duration) int {
	switch {
	case interval < busyInterval:
		return busyPercent
	case interval > idleInterval:
		return idlePercent
	}
	return current
}

// limitMemory returns the memory limit of a node, which is --memory or, if that is 0, the default. It sets the limit of
// the garbage collector to three quarters of it, because the runtime does not count the memory of SQLite. If GOMEMLIMIT
// is set, it is not changed, and the default does not exceed it.
func limitMemory(limit int64) int64 {
	if os.Getenv("GOMEMLIMIT") != "" {
		return cmp.Or(limit, max(memory.Least, min(memory.Default(), debug.SetMemoryLimit(-1))))
	}
	limit = cmp.Or(limit, memory.Default())
	debug.SetMemoryLimit(limit / 4 * 3)
	return limit
}
