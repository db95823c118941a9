package sim

import (
	"cmp"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The flags of TestSim. `make mutants` uses seed and seeds, and reads the output lines that begin with "violation" or
// "panic".
var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestSim")
	seedCount = flag.Uint64("seeds", 0, "number of seeds that TestSim runs (default 200, or 100 with -short)")
	seconds   = flag.Int("seconds", 10, "the simulated time of the faults of each seed")
	traced    = flag.Bool("explain", false, "print the last events before a violation, in the smallest world that has it")
)

// sweep runs worlds in parallel. It calls see with each result, one at a time and in any order.
func sweep(first, count uint64, o Options, see func(o Options, r Result)) {
	var next atomic.Uint64
	var mu sync.Mutex
	var group sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for i := next.Add(1) - 1; i < count; i = next.Add(1) - 1 {
				o := o
				o.Seed = first + i
				r := Run(o)
				mu.Lock()
				see(o, r)
				mu.Unlock()
			}
		})
	}
	group.Wait()
}

// No world violates an invariant, and each recovers after its faults. Every hundredth world runs twice with the same
// result.
func TestSim(t *testing.T) {
	seeds := cmp.Or(*seedCount, 200)
	if testing.Short() {
		seeds = cmp.Or(*seedCount, 20)
	}
	var total Counts
	violations := 0
	sweep(*firstSeed, seeds, Options{Duration: time.Duration(*seconds) * time.Second}, func(o Options, r Result) {
		total.Add(r.Counts)
		if o.Seed%100 == 0 && r.Violation == nil {
			if again := Run(o); again.Hash != r.Hash {
				r.Violation = &Violation{Invariant: "replay", Seed: o.Seed, Text: "two runs of the same seed differ"}
			}
		}
		if r.Violation != nil {
			violations++
			report(t, o, r)
		}
	})
	fmt.Printf("%v violations=%d\n", total, violations)
	if seeds < 100 || *firstSeed != 1 {
		return
	}
	// If a count is zero, a part of the simulator has no effect.
	for i, count := range total.fields() {
		if *count == 0 {
			t.Errorf("count %d of %v is zero", i+1, total)
		}
	}
}

func report(t *testing.T, o Options, r Result) {
	t.Fail()
	fmt.Println(r.Violation)
	if !*traced {
		return
	}
	small := Shrink(o, r)
	fmt.Printf("seed=%d duration=%v actions=%v has the same violation\n", o.Seed, small.Options.Duration, small.Actions)
	small.Options.Trace = true
	last := Run(small.Options)
	for _, line := range last.Trace {
		fmt.Println(line)
	}
	fmt.Println(last.Violation.Text)
}

// The seeds that mutants name violate no invariant without their errors. `make mutants` proves that each still detects
// its error, which any new random choice in the simulator can change.
func TestSeeds(t *testing.T) {
	mutants, err := Mutants("testdata/mutants")
	if err != nil {
		t.Fatal(err)
	}
	mutants = slices.DeleteFunc(mutants, func(m Mutant) bool { return m.Seed == 0 })
	if len(mutants) == 0 {
		t.Fatal("no mutant names a seed")
	}
	durations := []time.Duration{10 * time.Second, 60 * time.Second}
	if testing.Short() {
		durations = durations[:1]
	}
	for _, m := range mutants {
		for _, duration := range durations {
			if r := Run(Options{Seed: uint64(m.Seed), Duration: duration}); r.Violation != nil {
				t.Errorf("%v\nthe seed detects the mutant %s: %s", r.Violation, m.Name, m.Bug)
			}
		}
	}
}

// Runs with the same options have the same events. Runs with different seeds differ.
func TestReplay(t *testing.T) {
	o := Options{Seed: 7, Duration: 3 * time.Second}
	one, again := Run(o), Run(o)
	o.Seed = 8
	if other := Run(o); one.Hash != again.Hash || one.Hash == other.Hash {
		t.Errorf("hashes %x and %x of one seed, %x of another", one.Hash, again.Hash, other.Hash)
	}
}

// Shrink returns a world with the same violation and fewer actions.
func TestShrink(t *testing.T) {
	// No world can acknowledge the demanded number of writes, so the violation does not depend on the faults.
	o := Options{Seed: 3, Duration: 5 * time.Second, demand: 1 << 30}
	r := Run(o)
	if r.Violation == nil {
		t.Fatal("no violation although the demand is impossible")
	}
	small := Shrink(o, r)
	if got := Run(small.Options).Violation; got == nil || got.Invariant != r.Violation.Invariant {
		t.Errorf("the small world has the violation %v, the original one %v", got, r.Violation)
	}
	if len(small.Actions) != 0 {
		t.Errorf("%[2]d actions were reduced to %[1]v, want none", small.Actions, r.Actions)
	}
}
