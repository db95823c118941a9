package cli

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/transport"
)

// The runtime does not count the memory of SQLite, and fills its own limit with garbage. So that limit is what SQLite
// leaves of --memory.

// limitMemory returns the memory limit of a node, which is --memory or, if that is 0, the default, and sets the limit
// of the garbage collector. If GOMEMLIMIT is set, it is not changed, and the default does not exceed it.
func limitMemory(limit int64) int64 {
	if os.Getenv("GOMEMLIMIT") != "" {
		return cmp.Or(limit, max(db.MinMemory, min(db.DefaultMemory(), debug.SetMemoryLimit(-1))))
	}
	limit = cmp.Or(limit, db.DefaultMemory())
	debug.SetMemoryLimit(heapLimit(limit, 0))
	return limit
}

// heapLimit returns the limit of the runtime. An eighth remains for what SQLite takes until the next look. A quarter
// is the least, because below its live objects the collector would only waste time.
func heapLimit(limit, foreign int64) int64 { return min(max(limit/8*7-foreign, limit/4), limit/4*3) }

// followForeignMemory adapts the limit of the garbage collector each second, until done is closed.
func followForeignMemory(limit int64, done <-chan struct{}) {
	if runtime.GOOS != "linux" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	own := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	for {
		select {
		case <-done:
			return
		case <-time.After(transport.UntilNext(time.Second)):
		}
		if private, isKnown := privateMemory(); isKnown {
			metrics.Read(own)
			foreign := private - int64(own[0].Value.Uint64()-own[1].Value.Uint64())
			debug.SetMemoryLimit(heapLimit(limit, foreign))
		}
	}
}

// privateMemory returns the resident bytes of the process that belong to no file.
func privateMemory() (bytes int64, isKnown bool) {
	var size, resident, shared int64
	text, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(text), &size, &resident, &shared)
	}
	return (resident - shared) * int64(os.Getpagesize()), err == nil
}
