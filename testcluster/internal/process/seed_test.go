package process

import (
	"flag"
	"math/rand/v2"
	"sync/atomic"
)

var seed = flag.Uint64("seed", 1, "the seed of random requests and faults")

// chance is a generator that goroutines may share. Its zero value is ready for use, and draws from the flag -seed.
type chance struct{ draws atomic.Uint64 }

// intN returns a number from 0 to n-1.
func (c *chance) intN(n int) int { return rand.New(rand.NewPCG(*seed, c.draws.Add(1))).IntN(n) }
