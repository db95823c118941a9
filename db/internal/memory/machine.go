package memory

import (
	"fmt"
	"io/fs"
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
func Default() int64 { return defaultOf(Available(), os.DirFS("/")) }

func defaultOf(available int64, root fs.FS) int64 {
	return max(Least, min(available/defaultShare, memTotal(root)))
}

// memTotal returns the memory that /proc/meminfo reports, or unlimited. Only Linux has this file, and a sandbox may
// hide it.
func memTotal(root fs.FS) int64 {
	text, err := fs.ReadFile(root, "proc/meminfo")
	if err != nil {
		return unlimited
	}
	var kib int64
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kib); err != nil {
		return unlimited
	}
	return kib << 10
}

// Available returns how many bytes this process may use: the memory of the machine or the limit of its control group,
// whichever is smaller. It returns the largest int64 if neither is known.
func Available() int64 {
	available := uint64(unlimited)
	for _, limit := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if bytes, err := limit(); err == nil { // an error means that there is no limit, or that it is hidden
			available = min(available, bytes)
		}
	}
	return int64(available)
}

// unlimited is the value if there is no limit.
const unlimited = math.MaxInt64
