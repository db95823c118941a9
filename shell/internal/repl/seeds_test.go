package repl

import (
	"flag"
	"iter"
	"testing"
)

var (
	firstSeed = flag.Uint64("seed", 0, "the first seed of the property tests")
	seedCount = flag.Uint64("seeds", 0, "the number of seeds of each property test; 0 selects its default")
)

// seeds yields the seeds of a property test: a few in a short run, and those of a search otherwise.
func seeds(short, search uint64) iter.Seq[uint64] {
	count := *seedCount
	if count == 0 {
		if count = search; testing.Short() {
			count = short
		}
	}
	return func(yield func(uint64) bool) {
		for seed := *firstSeed; seed < *firstSeed+count && yield(seed); seed++ {
		}
	}
}
