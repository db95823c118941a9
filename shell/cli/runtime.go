package cli

import (
	"os"
	"runtime"
	"runtime/debug"
)

// leastProcessors is the minimum value of GOMAXPROCS for a node. A goroutine in fdatasync keeps its processor until the
// runtime takes it back, so a node with two processors often has none left for other goroutines. On two cores, four
// processors increased the throughput of 64 writers by a factor of 1.8.
const leastProcessors = 4

// tuneScheduler adapts Go's scheduler to the machine, unless the user has set GOMAXPROCS.
func tuneScheduler() {
	processors, cores := runtime.GOMAXPROCS(0), runtime.NumCPU()
	wanted := wantedProcessors(processors, cores)
	if os.Getenv("GOMAXPROCS") != "" || wanted == processors {
		return
	}
	runtime.GOMAXPROCS(wanted)
	if cores < leastProcessors {
		raiseTimerSlack()
	}
}

// wantedProcessors returns GOMAXPROCS for the runtime's default. One processor remains for the network while reads use all
// cores. A default below the number of cores is the CPU quota of a cgroup. More threads would use that up early, and the kernel
// would then stop them all.
func wantedProcessors(processors, cores int) int {
	if processors != cores {
		return processors
	}
	return max(leastProcessors, cores+1)
}

// quietQUIC keeps quic-go from printing that the buffers of a socket are small, unless the user has decided otherwise. A node
// says so in its own log. quic-go has no option for it, and only a program may change its environment.
func quietQUIC() {
	const name = "QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING"
	if _, set := os.LookupEnv(name); !set {
		_ = os.Setenv(name, "true") // it fails only for an invalid name
	}
}

// collectorPercent is how much the heap grows between two collections. The heap of a node is small, so the default of 100 %
// would cause many collections a second. Close to the memory limit, the runtime collects earlier.
const collectorPercent = 400

// tuneCollector sets GOGC, unless the user has set it.
func tuneCollector() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(collectorPercent)
	}
}
