package memory

import (
	"fmt"
	"math"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// defaultShare is the divisor for the default limit.
const defaultShare = 4

// Default returns the limit of a node without --memory: a quarter of the available memory, and at least Least.
//
// An LXC container may show its limit only in /proc/meminfo. The default never exceeds that limit. It is not a quarter
// of the limit, because a small container would then refuse requests that fit into it.
func Default() int64 {
	meminfo, _ := os.ReadFile("/proc/meminfo") // only Linux has this file, and a sandbox may hide it
	return defaultOf(available(), string(meminfo))
}

func defaultOf(available int64, meminfo string) int64 {
	limit, kib := available/defaultShare, int64(0)
	if _, err := fmt.Sscanf(meminfo, "MemTotal: %d kB", &kib); err == nil {
		limit = min(limit, kib<<10)
	}
	return max(Least, limit)
}

// available returns how many bytes this process may use: the memory of the machine or the limit of its control group,
// whichever is smaller. It returns the largest int64 if neither is known.
func available() int64 {
	least := uint64(math.MaxInt64)
	for _, limit := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if bytes, err := limit(); err == nil { // an error means that there is no limit, or that it is hidden
			least = min(least, bytes)
		}
	}
	return int64(least)
}
