package cli

import (
	"cmp"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/memory"
)

// leastProcessors is the minimum value of GOMAXPROCS for a node. A goroutine in fdatasync keeps its processor until the
// runtime takes it back, so a node with two processors often has none left for other goroutines. On two cores, four
// processors increased the throughput of 64 writers by a factor of 1.8.
const leastProcessors = 4

// tuneScheduler adapts Go's scheduler to a machine with fewer than leastProcessors cores, unless the user has set GOMAXPROCS.
func tuneScheduler() {
	if os.Getenv("GOMAXPROCS") == "" && needsProcessors(runtime.GOMAXPROCS(0), runtime.NumCPU()) {
		runtime.GOMAXPROCS(leastProcessors)
		raiseTimerSlack()
	}
}

// needsProcessors reports whether to raise the runtime's default of GOMAXPROCS. A default below the number of cores is the CPU
// quota of a cgroup. More threads would use that up early, and the kernel would then stop them all.
func needsProcessors(processors, cores int) bool {
	return processors < leastProcessors && processors == cores
}

// quietQUIC keeps quic-go from printing that the buffers of a socket are small, unless the user has decided otherwise. A node
// says so in its own log. quic-go has no option for it, and only a program may change its environment.
func quietQUIC() {
	const name = "QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING"
	if _, set := os.LookupEnv(name); !set {
		_ = os.Setenv(name, "true") // it fails only for an invalid name
	}
}

const (
	// busyPercent is how much the heap grows between two collections while a node is busy. Its heap is small, so the default of
	// 100 % would cause many collections a second. With 400 %, writes are 1.1 times as fast. An idle node needs less memory with
	// 50 %.
	idlePercent, busyPercent = 50, 400
	// A node is busy if two collections are less than busyInterval apart. It is idle again after idleInterval without a
	// collection.
	busyInterval, idleInterval = time.Second, 10 * time.Second
)

// adaptCollector adapts the garbage collector to the load, unless the user has set GOGC. Close to the memory limit the
// runtime collects earlier. A node calls it when it has started.
func adaptCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	c := newCollector(func(percent int) { debug.SetGCPercent(percent) }, freeMemory)
	var collected func(*[64]byte)
	collected = func(sentinel *[64]byte) { // runs after each collection
		c.collected()
		runtime.SetFinalizer(sentinel, collected)
	}
	runtime.SetFinalizer(new([64]byte), collected)
}

// freeMemory returns all unused memory to the system. That takes two collections, because a sync.Pool keeps its content for
// one of them.
func freeMemory() {
	runtime.GC()
	debug.FreeOSMemory()
}

// collector chooses GOGC, and returns free memory to the system when a node becomes idle. The runtime alone would keep the
// heap of the busy time for minutes, because an idle node causes no collection.
type collector struct {
	setPercent func(int)
	free       func()

	mu     sync.Mutex // guards the fields below
	busy   bool
	last   time.Time   // of the last collection
	rested time.Time   // of the last call of rest
	idle   *time.Timer // calls rest
}

// newCollector frees the memory that the start has needed. It does so again after idleInterval, when the node has connected.
func newCollector(setPercent func(int), free func()) *collector {
	c := &collector{setPercent: setPercent, free: free}
	c.rest()
	c.idle = time.AfterFunc(idleInterval, c.rest)
	return c
}

// collected is called after each collection.
func (c *collector) collected() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.rested) < busyInterval {
		return // the collections that free the memory are no sign of load
	}
	if !c.busy && time.Since(c.last) < busyInterval {
		c.busy = true
		c.setPercent(busyPercent)
	}
	if c.last = time.Now(); c.busy {
		c.idle.Reset(idleInterval)
	}
}

// rest adapts the collector to an idle node.
func (c *collector) rest() {
	c.mu.Lock()
	c.busy, c.rested = false, time.Now()
	c.setPercent(idlePercent)
	c.mu.Unlock()
	c.free()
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
